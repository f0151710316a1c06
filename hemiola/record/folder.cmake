hemiola_folder(record io core)

# The files of the report's page become string constants of the library (page_sources.h).
file(GLOB page_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/page/*
     ${PROJECT_SOURCE_DIR}/third_party/uplot/uPlot.*)
list(APPEND page_files ${PROJECT_SOURCE_DIR}/third_party/uplot/LICENSE)
list(FILTER page_files INCLUDE REGEX "(\\.html|\\.css|\\.js|/LICENSE)$")
set(page_sources ${PROJECT_BINARY_DIR}/generated/page_sources.cc)
set(embed_script ${PROJECT_SOURCE_DIR}/cmake/embed_page_sources.cmake)
add_custom_command(OUTPUT ${page_sources} DEPENDS ${page_files} ${embed_script} VERBATIM
  COMMAND ${CMAKE_COMMAND} -DOUTPUT=${page_sources} -P ${embed_script} -- ${page_files})
target_sources(hemiola_record PRIVATE ${page_sources})
set_source_files_properties(${page_sources} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
                            SKIP_PRECOMPILE_HEADERS ON)
