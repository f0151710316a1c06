hemiola_folder(models storage report data core kernels)
hemiola_simd(models)
hemiola_join(hemiola_models BY_SUBFOLDER)
