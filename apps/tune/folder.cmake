hemiola_folder(tune trainer)
hemiola_rarely_runs(tune)
