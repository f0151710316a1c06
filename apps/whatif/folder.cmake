hemiola_folder(whatif runtime)
hemiola_rarely_runs(whatif)
