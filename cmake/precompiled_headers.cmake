# Nearly every source includes the same standard headers, so they are parsed once per build. There
# are two precompiled headers, because one can be used only with the flags that it was made with:
# `library` for the engine and the applications, and `tests` for test programs.
set(standard_headers algorithm array atomic bit charconv chrono cmath cstring deque filesystem
    functional map memory mutex numeric optional ranges set span sstream string thread
    unordered_map variant vector fmt/format.h)
list(TRANSFORM standard_headers REPLACE "(.+)" "<\\1>")

# The optimisation of the tests' own code, which mostly calls libraries that are optimised. Tests
# are compiled often and run once. Only under the thread sanitizer would they then run too slowly.
if(NOT HEMIOLA_SANITIZE STREQUAL "thread")
  set(HEMIOLA_TEST_OPTIMISATION $<$<CONFIG:Release,RelWithDebInfo>:-O0>)
endif()

# Lets `target` use the precompiled header of that `kind`, which is made on first use.
function(hemiola_precompile target kind)
  set(owner hemiola_precompiled_${kind})
  if(NOT TARGET ${owner})
    file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/empty.cc CONTENT "")
    add_library(${owner} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/empty.cc)
    target_precompile_headers(${owner} PRIVATE ${standard_headers})
    if(kind STREQUAL "tests")
      target_precompile_headers(${owner} PRIVATE <gtest/gtest.h>)
      target_link_libraries(${owner} PRIVATE GTest::gtest)
      target_compile_options(${owner} PRIVATE ${HEMIOLA_TEST_OPTIMISATION})
    endif()
  endif()
  if(kind STREQUAL "tests")
    # An executable would get -fPIE, with which a header that was made for -fPIC is not used.
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
    target_compile_options(${target} PRIVATE -fPIC ${HEMIOLA_TEST_OPTIMISATION})
  endif()
  target_precompile_headers(${target} REUSE_FROM ${owner})
endfunction()
