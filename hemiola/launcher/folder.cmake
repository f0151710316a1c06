hemiola_folder(launcher agent runtime control record)
hemiola_rarely_runs(launcher)
