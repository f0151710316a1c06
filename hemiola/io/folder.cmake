hemiola_folder(io core)
target_link_libraries(hemiola_io PRIVATE ZLIB::ZLIB)  # for CRC-32
