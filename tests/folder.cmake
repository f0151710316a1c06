# What spans folders. tests/NAME_test.cc becomes the program build/NAME_test, but those of replicas
# that are averaged (average_*) are one, averages_test; tests/NAME_fuzz.cc becomes
# build-fuzz/NAME_fuzz. All other sources here are shared by the tests: those of whole runs
# (swarm*.cc) by the tests that train something, the others by all.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/*.cc)
set(tests ${sources})
set(fuzzers ${sources})
list(FILTER sources EXCLUDE REGEX "_(test|fuzz)\\.cc$")
list(FILTER tests INCLUDE REGEX "_test\\.cc$")
list(FILTER fuzzers INCLUDE REGEX "_fuzz\\.cc$")

if(HEMIOLA_TESTS AND tests)
  set(of_runs ${sources})
  list(FILTER of_runs INCLUDE REGEX "/swarm[a-z_]*\\.cc$")
  list(FILTER sources EXCLUDE REGEX "/swarm[a-z_]*\\.cc$")
  add_library(hemiola_tests STATIC ${sources})
  add_library(hemiola_tests_of_runs STATIC ${of_runs})
  set_target_properties(hemiola_tests hemiola_tests_of_runs PROPERTIES LINKER_LANGUAGE CXX)
  hemiola_link_protocols(hemiola_tests)
  target_link_libraries(hemiola_tests PUBLIC hemiola_processes GTest::gtest)
  target_link_libraries(hemiola_tests_of_runs PUBLIC hemiola_tests)
  hemiola_link_all(hemiola_tests_of_runs)

  set(averages ${tests})
  list(FILTER averages INCLUDE REGEX "/average_")
  list(FILTER averages EXCLUDE REGEX "/average_real")
  list(REMOVE_ITEM tests ${averages})
  hemiola_test(averages_test ${averages})
  target_link_libraries(averages_test PRIVATE hemiola_tests)
  foreach(test ${tests})
    get_filename_component(name ${test} NAME_WE)
    hemiola_test(${name} ${test})
    file(STRINGS ${test} trains REGEX
      "^#include \"(hemiola/(io|transfer|report|storage|train|launch)/|data/|models/|job/|tests/swarm)")
    if(trains)
      target_link_libraries(${name} PRIVATE hemiola_tests_of_runs)
    endif()
    target_link_libraries(${name} PRIVATE hemiola_tests)
  endforeach()
  # With all seeds it needs more than ten minutes of CPU on a slow machine, so it begins first.
  set_tests_properties(swarm_test PROPERTIES COST 2000 TIMEOUT 2400)
endif()

# What only the program as a whole shows. Debian's python has Debian's pytest.
if(HEMIOLA_TESTS AND NOT HEMIOLA_SANITIZE)
  add_dependencies(tests hemiola)
  file(GLOB_RECURSE tests CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/*_test.py)
  foreach(test ${tests})
    get_filename_component(name ${test} NAME)
    add_test(NAME ${name} COMMAND /usr/bin/python3 -m pytest -q ${test}
             --program $<TARGET_FILE:hemiola> --junitxml ${PROJECT_BINARY_DIR}/tests/${name}.xml)
  endforeach()
  # The wheel, and python/tests with it. Alone: it takes times, and Ray needs all processors.
  add_test(NAME wheel COMMAND ${PROJECT_SOURCE_DIR}/scripts/wheel.sh ${PROJECT_BINARY_DIR}
           --junitxml ${PROJECT_BINARY_DIR}/tests/wheel.xml)
  set_tests_properties(wheel PROPERTIES RUN_SERIAL ON)
  # The longest begin first: 4 minutes and 2.
  set_tests_properties(survival_test.py launching_test.py PROPERTIES COST 1000)
  set_tests_properties(second_machine_test.py PROPERTIES RUN_SERIAL ON)  # it takes times
endif()

if(HEMIOLA_FUZZ)
  add_custom_target(fuzzers)
  foreach(source ${fuzzers})
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE hemiola_transfer hemiola_data hemiola_net hemiola_storage)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers ${name})
  endforeach()
endif()
