hemiola_folder(events cluster average io core)
hemiola_rarely_runs(events)
