# Tests that span several components. Files are found by name:
#
#   FOLDER/NAME_test.cc   becomes the program build/NAME_test, except that the simulated tests in
#                         averaging/ together become averages_test
#   FOLDER/NAME.cc        is shared by the tests of that folder
#   fuzz/NAME_fuzz.cc     becomes build-fuzz/NAME_fuzz
set(tests_folder ${CMAKE_CURRENT_LIST_DIR})

function(hemiola_spanning_test name library)
  hemiola_test(${name} ${ARGN})
  target_link_libraries(${name} PRIVATE ${library})
endfunction()

# Makes the library hemiola_tests_FOLDER of the folder's shared sources, and its test programs.
function(hemiola_tests_in folder)
  set(library hemiola_tests_${folder})
  file(GLOB shared CONFIGURE_DEPENDS ${tests_folder}/${folder}/*.cc)
  set(programs ${shared})
  list(FILTER shared EXCLUDE REGEX "_test\\.cc$")
  list(FILTER programs INCLUDE REGEX "_test\\.cc$")
  add_library(${library} STATIC ${shared})
  hemiola_precompile(${library} library)
  target_link_libraries(${library} PUBLIC hemiola_tests hemiola_tests_processes)

  if(folder STREQUAL "averaging")
    set(simulated ${programs})
    list(FILTER simulated EXCLUDE REGEX "_real_test\\.cc$")
    list(REMOVE_ITEM programs ${simulated})
    hemiola_spanning_test(averages_test ${library} ${simulated})
  endif()
  foreach(source ${programs})
    get_filename_component(name ${source} NAME_WE)
    hemiola_spanning_test(${name} ${library} ${source})
  endforeach()
endfunction()

if(HEMIOLA_TESTS)
  add_library(hemiola_tests STATIC ${tests_folder}/support/seeds.cc)  # has main()
  hemiola_precompile(hemiola_tests tests)
  target_link_libraries(hemiola_tests PUBLIC GTest::gtest)
  add_library(hemiola_tests_processes STATIC ${tests_folder}/support/processes.cc)
  hemiola_link_protocols(hemiola_tests_processes)
  foreach(folder tables averaging)
    hemiola_tests_in(${folder})
    hemiola_link_protocols(hemiola_tests_${folder})
  endforeach()
  hemiola_tests_in(steps)
  hemiola_link(hemiola_tests_steps runtime)
  foreach(folder swarm runs)
    hemiola_tests_in(${folder})
    hemiola_link_all(hemiola_tests_${folder})
  endforeach()
endif()

if(HEMIOLA_FUZZ)
  add_custom_target(fuzzers)
  file(GLOB fuzzers CONFIGURE_DEPENDS ${tests_folder}/fuzz/*_fuzz.cc)
  foreach(source ${fuzzers})
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE hemiola_transfer hemiola_data hemiola_net hemiola_storage
                          hemiola_record hemiola_launcher)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers ${name})
  endforeach()
endif()
