hemiola_folder(fleet launch config storage record net io core)
hemiola_rarely_runs(fleet)
