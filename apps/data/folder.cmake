hemiola_folder(data io core kernels)
target_link_libraries(hemiola_data PRIVATE ZLIB::ZLIB BZip2::BZip2 ${zstd_LIBRARY})
