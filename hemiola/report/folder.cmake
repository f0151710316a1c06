hemiola_folder(report cluster average io core)
