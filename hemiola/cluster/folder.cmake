hemiola_folder(cluster core)
if(TARGET cluster_test)
  # For this source alone, so that other clones find the rest in the compiler's cache.
  set_source_files_properties(${CMAKE_CURRENT_LIST_DIR}/scenario_test.cc PROPERTIES
    COMPILE_DEFINITIONS HEMIOLA_SCENARIOS="${PROJECT_SOURCE_DIR}/tests/scenarios")
endif()
