hemiola_folder(steps table kernels core)
hemiola_simd(steps)
