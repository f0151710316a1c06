hemiola_folder(record io core)
