hemiola_folder(guest launch train job net sim cluster table average core)
set_source_files_properties(hemiola/guest/memory.cc PROPERTIES COMPILE_OPTIONS -O3)
