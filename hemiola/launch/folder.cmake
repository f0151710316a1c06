hemiola_folder(launch config storage events net cluster io core)
hemiola_rarely_runs(launch)
