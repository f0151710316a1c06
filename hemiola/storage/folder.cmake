hemiola_folder(storage report cluster table average io core kernels)
