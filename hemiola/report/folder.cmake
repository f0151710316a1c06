hemiola_folder(report cluster average io core)
hemiola_rarely_runs(report)
