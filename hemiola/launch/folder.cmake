hemiola_folder(launch config storage report net cluster io core)
hemiola_rarely_runs(launch)
