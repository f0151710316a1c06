hemiola_folder(models storage events data core kernels)
hemiola_simd(models)
hemiola_join(hemiola_models BY_SUBFOLDER)
