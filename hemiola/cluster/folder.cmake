hemiola_folder(cluster core)
if(TARGET cluster_test)
  target_compile_definitions(cluster_test PRIVATE
    HEMIOLA_SCENARIOS="${PROJECT_SOURCE_DIR}/tests/scenarios")
endif()
