hemiola_folder(transfer io core)
