hemiola_folder(cli trainer launcher)
hemiola_rarely_runs(cli)

add_executable(hemiola ${PROJECT_SOURCE_DIR}/apps/cli/main.cc)
target_link_libraries(hemiola PRIVATE hemiola_cli)
# The program goes into the wheel, and other machines may have an older libstdc++.
target_link_options(hemiola PRIVATE $<$<CONFIG:Release>:-static-libstdc++>)
