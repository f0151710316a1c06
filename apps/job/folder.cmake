hemiola_folder(job config models storage report table average cluster net data codec core)
hemiola_rarely_runs(job)
