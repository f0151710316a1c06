hemiola_folder(config storage report table average cluster net codec core)
hemiola_rarely_runs(config)
