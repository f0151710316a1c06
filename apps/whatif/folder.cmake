hemiola_folder(whatif trainer runtime)
hemiola_rarely_runs(whatif)
