hemiola_folder(codec core kernels)
hemiola_simd(codec)

# The same seed must give the same bytes on every machine, so products are not fused into sums.
set_source_files_properties(
  hemiola/codec/plain.cc hemiola/codec/simd.cc hemiola/codec/topk.cc
  PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS -ffp-contract=off)
