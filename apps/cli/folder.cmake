hemiola_folder(cli launch tune train storage report job net sim cluster table average models data
               core)

add_executable(hemiola ${PROJECT_SOURCE_DIR}/apps/cli/main.cc)
target_link_libraries(hemiola PRIVATE hemiola_cli)
set_source_files_properties(apps/cli/program.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
