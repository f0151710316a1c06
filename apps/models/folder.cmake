hemiola_folder(models storage events data core kernels)
hemiola_simd(models)
