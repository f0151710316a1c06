hemiola_folder(models storage report data core kernels)
hemiola_simd(models)
