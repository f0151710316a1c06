hemiola_folder(launch config storage report net cluster io core)
