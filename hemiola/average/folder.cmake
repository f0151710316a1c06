hemiola_folder(average core kernels codec)

# Their loops go over whole models.
set_source_files_properties(hemiola/average/schemes/merging.cc hemiola/average/schemes/merge_rule.cc
  hemiola/average/schemes/chunk_exchange.cc hemiola/average/schemes/diloco.cc
  hemiola/average/replicas/replica.cc
  PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS "-O3;-fno-math-errno")
