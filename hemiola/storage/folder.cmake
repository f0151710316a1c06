hemiola_folder(storage transfer events cluster table average io core kernels)
