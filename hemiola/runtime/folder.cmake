hemiola_folder(runtime fleet launch config storage events record transfer net sim cluster table
               average steps core)

# Its loops go over the keys and rows of every pull and push.
set_source_files_properties(hemiola/runtime/rows/row_access.cc
  PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS -O3)
# On its own, so that programs which launch nothing do not link the fleet.
set_source_files_properties(${CMAKE_CURRENT_LIST_DIR}/launch.cc
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
