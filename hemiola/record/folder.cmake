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
# A target of its own, because CMake generates a target's files only after it has built the
# libraries that the target links. Every source that uses this library would have to wait for that.
add_library(hemiola_record_page OBJECT ${page_sources})
set_target_properties(hemiola_record_page PROPERTIES UNITY_BUILD OFF)
target_sources(hemiola_record PRIVATE $<TARGET_OBJECTS:hemiola_record_page>)
