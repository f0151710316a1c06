hemiola_folder(job config models storage events table average cluster net data codec core)
hemiola_rarely_runs(job)
