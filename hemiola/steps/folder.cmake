hemiola_folder(steps kernels core)
hemiola_simd(steps)

# Its loops go over every value of a step's sum.
set_source_files_properties(hemiola/steps/accumulator.cc
  PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS "-O3;-ffp-contract=off")
