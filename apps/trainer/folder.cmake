hemiola_folder(trainer job models data runtime)
hemiola_rarely_runs(trainer)
