hemiola_folder(io core)
