hemiola_folder(config storage report table average cluster net codec core)
