hemiola_folder(core)
target_link_libraries(hemiola_core PUBLIC Threads::Threads)
target_link_libraries(hemiola_core PUBLIC hemiola_kernels)
