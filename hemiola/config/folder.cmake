hemiola_folder(config storage events table average cluster net codec core)
hemiola_rarely_runs(config)
