hemiola_folder(core)
target_link_libraries(hemiola_core PRIVATE ${xxHash_LIBRARY})

# On x86, most distributions build xxHash with an entry point that chooses AVX2 or AVX-512 at run
# time. See hash.cc.
include(CheckCXXSymbolExists)
include(CMakePushCheckState)
cmake_push_check_state(RESET)
set(CMAKE_REQUIRED_INCLUDES ${xxHash_INCLUDE_DIR})
set(CMAKE_REQUIRED_LIBRARIES ${xxHash_LIBRARY})
check_cxx_symbol_exists(XXH3_64bits_dispatch xxh_x86dispatch.h HEMIOLA_HAS_XXHASH_DISPATCH)
cmake_pop_check_state()
if(HEMIOLA_HAS_XXHASH_DISPATCH)
  set_source_files_properties(hemiola/core/hash.cc
    PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_DEFINITIONS HEMIOLA_HAS_XXHASH_DISPATCH)
endif()

target_link_libraries(hemiola_core PUBLIC Threads::Threads)
target_link_libraries(hemiola_core PUBLIC hemiola_kernels)
