# Tests that span several components. Files are found by name:
#
#   FOLDER/NAME_test.cc   becomes the program build/NAME_test, except that the simulated tests in
#                         averaging/ together become averages_test
#   FOLDER/NAME.cc        is shared by the tests of that folder
#   FOLDER/NAME_test.py   is run by pytest against the built program
#   fuzz/NAME_fuzz.cc     becomes build-fuzz/NAME_fuzz
set(tests_folder ${CMAKE_CURRENT_LIST_DIR})

# The files python/tests/NAME_test.py that run in the environment with PyTorch, the longest first.
set(torch_tests torch_faults transformers lightning embeddings torch_local_steps scheme_quality
    torch torch_reports torch_pages fsspec)

# Only `scripts/test.sh --all` builds and runs these. CONTRIBUTING.md explains the two tiers.
set(slow_tests
    average_real_test averages_test every_scheme_test kge_umls_test partition_test
    placement_stress_test placement_sweep_test real_oracle_test resume_sim_test same_learning_test
    table_calls_test table_coding_test table_growth_test table_survival_test
    auto_nodes_test.py data_cache_test.py edges_test.py etcd_test.py library_test.py
    documented_commands_test.py site_test.py network_partition_test.py report_page_test.py
    many_processes_test.py reproduction_test.py ray torch_install ${torch_tests})

# The two lists below have the longest tests in the order in which they start, so that none of them
# starts last. Simulations only compute. At most one runs per processor, and at a low priority, so
# that they use the time in which the tests with real processes wait.
set(long_simulations swarm_test same_learning_test averages_test placement_sweep_test
    step_faults_test partition_test table_survival_test every_scheme_test sweep_test)
set(long_real_tests wheel torch_install ${torch_tests}
    survival_test.py library_test.py reproduction_test.py resume_test.py
    etcd_test.py network_partition_test.py edges_test.py command_line_test.py
    auto_nodes_test.py placement_stress_test launching_test.py report_page_test.py)

function(hemiola_spanning_test name library)
  if(name IN_LIST long_simulations)
    set(test_launcher nice)
  endif()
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
  target_link_libraries(${library} PUBLIC hemiola_tests hemiola_processes)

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

function(hemiola_python_tests)
  file(GLOB_RECURSE files CONFIGURE_DEPENDS ${tests_folder}/*_test.py)
  foreach(file ${files})
    get_filename_component(name ${file} NAME)
    # Debian's pytest belongs to Debian's Python, which may not be the first one in PATH.
    add_test(NAME ${name} COMMAND /usr/bin/python3 -m pytest -q ${file}
             --program=$<TARGET_FILE:hemiola> --junitxml=${PROJECT_BINARY_DIR}/tests/${name}.xml)
  endforeach()

  set(script ${PROJECT_SOURCE_DIR}/scripts/torch_tests.sh ${PROJECT_BINARY_DIR})
  add_test(NAME torch_install COMMAND ${script} --install)
  foreach(name ${torch_tests})
    add_test(NAME ${name} COMMAND ${script} python/tests/${name}_test.py
             --junitxml=${PROJECT_BINARY_DIR}/tests/${name}.xml)
    # One at a time, because each starts several processes that import PyTorch.
    set_tests_properties(${name} PROPERTIES DEPENDS "wheel;torch_install" RESOURCE_LOCK torch)
    list(APPEND ignored --ignore=python/tests/${name}_test.py)
  endforeach()

  set(ray_tests python/tests/ray_test.py)
  add_test(NAME wheel COMMAND ${PROJECT_SOURCE_DIR}/scripts/wheel.sh ${PROJECT_BINARY_DIR}
           --ignore=${ray_tests} ${ignored} --junitxml=${PROJECT_BINARY_DIR}/tests/wheel.xml)
  # In the environment that `wheel` has made, and alone, because Ray needs all processors.
  set(tools ${PROJECT_BINARY_DIR}/wheel/tools/bin)
  add_test(NAME ray WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
           COMMAND env -u PYTHONDONTWRITEBYTECODE OMP_NUM_THREADS=1 ${tools}/python -m pytest -q
                   ${ray_tests} --junitxml=${PROJECT_BINARY_DIR}/tests/ray.xml)
  set_tests_properties(ray PROPERTIES DEPENDS wheel RUN_SERIAL ON
                       ENVIRONMENT_MODIFICATION PATH=path_list_prepend:${tools})
endfunction()

# Labels the slow tests, makes the target quick_tests of the others, and orders the long ones.
function(hemiola_schedule_tests)
  get_target_property(programs tests MANUALLY_ADDED_DEPENDENCIES)
  list(REMOVE_ITEM programs ${slow_tests})
  add_custom_target(quick_tests)
  add_dependencies(quick_tests ${programs})
  foreach(name ${slow_tests})
    if(TEST ${name})
      set_tests_properties(${name} PROPERTIES LABELS slow)
    endif()
  endforeach()

  if(TEST many_processes_test.py)  # it leaves no processor time for other tests
    set_tests_properties(many_processes_test.py PROPERTIES RUN_SERIAL ON)
  endif()

  cmake_host_system_information(RESULT processors QUERY NUMBER_OF_LOGICAL_CORES)
  file(WRITE ${CTEST_RESOURCE_SPEC_FILE} "{\"version\": {\"major\": 1, \"minor\": 0},
       \"local\": [{\"processors\": [{\"id\": \"0\", \"slots\": ${processors}}]}]}")
  set(cost 10000)  # ctest starts the tests with the highest cost first
  foreach(name ${long_simulations} ${long_real_tests})
    math(EXPR cost "${cost} - 1")
    if(TEST ${name})
      set_tests_properties(${name} PROPERTIES COST ${cost})
      if(name IN_LIST long_simulations)
        set_tests_properties(${name} PROPERTIES RESOURCE_GROUPS processors:1 TIMEOUT 5000)
      endif()
    endif()
  endforeach()
endfunction()

set(CTEST_RESOURCE_SPEC_FILE ${PROJECT_BINARY_DIR}/test_resources.json)
if(HEMIOLA_TESTS)
  add_library(hemiola_tests STATIC ${tests_folder}/support/seeds.cc)  # has main()
  hemiola_precompile(hemiola_tests tests)
  target_link_libraries(hemiola_tests PUBLIC GTest::gtest)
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
  if(NOT HEMIOLA_SANITIZE)
    add_dependencies(tests hemiola)
    hemiola_python_tests()
  endif()
  hemiola_schedule_tests()
endif()

if(HEMIOLA_FUZZ)
  add_custom_target(fuzzers)
  file(GLOB fuzzers CONFIGURE_DEPENDS ${tests_folder}/fuzz/*_fuzz.cc)
  foreach(source ${fuzzers})
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE hemiola_transfer hemiola_data hemiola_net hemiola_storage
                          hemiola_record)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers ${name})
  endforeach()
endif()
