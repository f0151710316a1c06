hemiola_folder(control config storage events net cluster io core)
hemiola_rarely_runs(control)
