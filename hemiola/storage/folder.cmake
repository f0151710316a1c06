hemiola_folder(storage events cluster table average io core kernels)
