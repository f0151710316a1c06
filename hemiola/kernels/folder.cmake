hemiola_folder(kernels core)

# Compiles each *simd.cc of a folder once per instruction set, as HEMIOLA_SIMD says there.
# Rows are shared without locks by design, so the thread sanitizer does not watch these files.
function(hemiola_simd name)
  file(GLOB_RECURSE bodies CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/*simd.cc)
  set(sets baseline)
  if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
    set(sets baseline avx2 avx512)
  endif()
  set(avx2 -mavx2 -mfma)
  set(avx512 -mavx512f -mavx512vl ${avx2})
  foreach(set ${sets})
    set(compiled hemiola_${name}_${set})
    add_library(${compiled} OBJECT ${bodies})
    set_target_properties(${compiled} PROPERTIES UNITY_BUILD OFF)
    target_compile_definitions(${compiled} PRIVATE HEMIOLA_SIMD=${set})
    target_compile_options(${compiled} PRIVATE -O3 -ffp-contract=fast -fno-math-errno ${${set}})
    # A short loop is much slower if the linker happens to place it across two cache lines.
    target_compile_options(${compiled} PRIVATE -falign-loops=32)
    if(HEMIOLA_SANITIZE STREQUAL "thread")
      target_compile_options(${compiled} PRIVATE -fno-sanitize=thread)
    endif()
    target_sources(hemiola_${name} PRIVATE $<TARGET_OBJECTS:${compiled}>)
  endforeach()
endfunction()

hemiola_simd(kernels)

# Initial values and steps of optimizers have the same bits on every machine, so products are not
# fused into sums.
set_source_files_properties(hemiola/kernels/fill.cc hemiola/kernels/fill_simd.cc
  hemiola/kernels/optimizer_simd.cc
  PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS -ffp-contract=off)
