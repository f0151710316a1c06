hemiola_folder(steps kernels core)
hemiola_simd(steps)
