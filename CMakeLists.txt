cmake_minimum_required(VERSION 4.4)
project(hemiola VERSION 0.6.0 LANGUAGES CXX)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "Hemiola needs GCC 16, but ${CMAKE_CXX_COMPILER} is GCC "
    "${CMAKE_CXX_COMPILER_VERSION}. Name a newer one in CXX, or activate the environment of "
    "environment.yml. Then delete ${CMAKE_BINARY_DIR}, and try again.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan would rule out unity builds
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)  # so that the libraries may go into a shared one
set(HEMIOLA_SANITIZE "" CACHE STRING "sanitizers to build with: address,undefined or thread")
if(NOT DEFINED CMAKE_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD ON)  # no option: that would reach a project around this one
endif()
option(HEMIOLA_TESTS "build the tests and benches, if GoogleTest is here" ${PROJECT_IS_TOP_LEVEL})
option(HEMIOLA_SMALL_UNITS "build slower at first, but faster after an edit" OFF)
option(HEMIOLA_FUZZ "build the fuzzers (clang only)" OFF)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
set(CMAKE_CXX_FLAGS_RELEASE "-O2")
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O1 -g1")  # for sanitizers and fuzzers
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wno-missing-field-initializers)
add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-restrict>)  # false overlaps in std::string
add_compile_options(-fno-semantic-interposition)
# A library is one object file, so without these a program would contain all of it.
add_compile_options(-ffunction-sections)
add_link_options(LINKER:--gc-sections)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # With a larger heap the compiler collects its garbage less often.
  add_compile_options(--param=ggc-min-expand=400 --param=ggc-min-heapsize=500000)
  add_compile_options(-Wno-maybe-uninitialized)  # cries wolf when a std::variant is moved
endif()
if(HEMIOLA_SANITIZE)
  add_compile_options(-fsanitize=${HEMIOLA_SANITIZE} -fno-omit-frame-pointer
                      -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${HEMIOLA_SANITIZE})
  string(REPLACE "," ";" sanitizers ${HEMIOLA_SANITIZE})
  foreach(sanitizer ${sanitizers})
    string(TOUPPER HEMIOLA_SANITIZE_${sanitizer} sanitizer_macro)
    add_compile_definitions(${sanitizer_macro})
  endforeach()
endif()
include_directories(${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/apps)

if(HEMIOLA_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link,address)
  add_link_options(-fsanitize=address)
endif()

include(cmake/compiler_cache.cmake)

# Most of a compiler's time goes into headers and into the templates that they instantiate, so the
# sources of a library or a test program are compiled as one unit, or as small units of three.
# Sources with flags of their own stay alone.
function(hemiola_join target)
  if(HEMIOLA_SMALL_UNITS)
    set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE 3)
  else()
    set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
  endif()
endfunction()

# For libraries that no training step runs through. They are optimised for size, which also compiles
# faster, although it rules out the precompiled header.
function(hemiola_rarely_runs name)
  target_compile_options(hemiola_${name} PRIVATE $<$<CONFIG:Release>:-Os>)
  set_target_properties(hemiola_${name} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
endfunction()

include(cmake/libraries.cmake)
add_compile_definitions(HEMIOLA_VERSION="${PROJECT_VERSION}")
link_libraries(fmt::fmt)
include(cmake/precompiled_headers.cmake)
include(cmake/test_link_order.cmake)
if(HEMIOLA_TESTS)
  find_package(GTest)
  set(HEMIOLA_TESTS ${GTest_FOUND})
endif()
if(HEMIOLA_TESTS)
  enable_testing()
  add_custom_target(tests)
endif()

# A test program, which is one test for ctest and one suite for scripts/test.sh.
function(hemiola_test name)
  add_executable(${name} ${ARGN})
  hemiola_join(${name})
  hemiola_precompile(${name} tests)
  add_dependencies(tests ${name})
  # The call is deferred until all libraries and their dependencies have been declared. EVAL
  # substitutes the name now, because a deferred call would read the variable only when it runs.
  cmake_language(EVAL CODE "cmake_language(DEFER CALL hemiola_link_libraries_first ${name})")
  add_test(NAME ${name} COMMAND ${name} --gtest_brief=1)
  # Against hangs. With sanitizers, a suite that trains many models takes hours.
  set_tests_properties(${name} PROPERTIES TIMEOUT $<IF:$<BOOL:${HEMIOLA_SANITIZE}>,15000,5000>)
endfunction()

# One library per folder, with the floors below it; sources and tests are found by name, so a new
# file needs no line here. hemiola_folder(NAME folders-below...) makes NAME's library
# `hemiola_NAME` and its test program `NAME_test`.
function(hemiola_folder name)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/*.cc)
  set(tests ${sources})
  list(FILTER sources EXCLUDE REGEX "(_test|/main|simd)\\.cc$")
  list(FILTER tests INCLUDE REGEX "_test\\.cc$")
  add_library(hemiola_${name} STATIC ${sources})
  set_target_properties(hemiola_${name} PROPERTIES LINKER_LANGUAGE CXX)
  hemiola_join(hemiola_${name})
  hemiola_precompile(hemiola_${name} library)
  foreach(below ${ARGN})
    target_link_libraries(hemiola_${name} PUBLIC hemiola_${below})
  endforeach()
  if(HEMIOLA_TESTS AND tests)
    hemiola_test(${name}_test ${tests})
    target_link_libraries(${name}_test PRIVATE hemiola_${name} hemiola_sim GTest::gtest_main)
  endif()
endfunction()

# For what spans folders: benches and tests. Protocols alone: without models and what trains them.
function(hemiola_link_all target)
  hemiola_link(${target} ${HEMIOLA_FOLDERS})
endfunction()
function(hemiola_link_protocols target)
  hemiola_link(${target} core net sim cluster table average)
endfunction()
function(hemiola_link target)
  foreach(folder ${ARGN})
    if(TARGET hemiola_${folder})
      target_link_libraries(${target} PUBLIC hemiola_${folder})
    endif()
  endforeach()
endfunction()

set(HEMIOLA_ONLY "" CACHE STRING "folders to build, to work on one floor alone; empty: all")
set(HEMIOLA_FOLDERS core kernels codec io net sim cluster table average steps transfer record
    events storage config control runtime agent launcher data models job trainer cli)
if(HEMIOLA_ONLY)
  set(HEMIOLA_FOLDERS ${HEMIOLA_ONLY})
endif()
foreach(folder ${HEMIOLA_FOLDERS})
  include(hemiola/${folder}/folder.cmake OPTIONAL)
  include(apps/${folder}/folder.cmake OPTIONAL)
endforeach()
if(NOT HEMIOLA_ONLY)
  include(cmake/package.cmake)
endif()

if(HEMIOLA_TESTS)
  include(bench/folder.cmake OPTIONAL)
endif()
include(tests/folder.cmake OPTIONAL)
