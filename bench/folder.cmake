# One program per benchmark: bench/*/NAME.cc becomes build/bench/NAME.
file(GLOB_RECURSE benches CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/bench/*.cc)
list(FILTER benches EXCLUDE REGEX "/bench/(support|peers)/[^/]*$")
foreach(source ${benches})
  get_filename_component(name ${source} NAME_WE)
  add_executable(bench_${name} ${source})
  # bench/compare.py runs every program in build/bench, but these need the data of reproduce.py.
  set(folder bench)
  if(source MATCHES "/bench/reproduction/[^/]*$")
    set(folder bench/reproduction)
  elseif(name STREQUAL "weak_scaling_job")  # a script in that folder drives it
    set(folder bench/scaling)
  endif()
  set_target_properties(bench_${name} PROPERTIES
    OUTPUT_NAME ${name} RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/${folder})
  hemiola_link_all(bench_${name})
endforeach()
