hemiola_folder(runtime control config storage events record transfer net sim cluster table
               average steps core)

# Its loops go over the keys and rows of every pull and push.
set_source_files_properties(hemiola/runtime/rows/row_access.cc
  PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS -O3)
