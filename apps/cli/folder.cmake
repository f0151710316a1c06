hemiola_folder(cli whatif trainer launcher)

add_executable(hemiola ${PROJECT_SOURCE_DIR}/apps/cli/main.cc)
target_link_libraries(hemiola PRIVATE hemiola_cli)
