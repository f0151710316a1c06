# Compiles through ccache if that is installed. The cache also serves other clones of the
# repository, because neither its keys nor the objects contain the path of this one.
find_program(HEMIOLA_CCACHE ccache)
if(HEMIOLA_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  cmake_path(GET CMAKE_CURRENT_LIST_DIR PARENT_PATH repository)
  # Without the sloppiness, ccache does not cache what uses a precompiled header.
  set(settings CCACHE_BASEDIR=${repository} CCACHE_SLOPPINESS=pch_defines,time_macros)
  # ccache does not recognise GCC in a wrapper named c++. It then compares the dates of a
  # precompiled header's files, and so compiles everything again in each new build folder.
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    list(APPEND settings CCACHE_COMPILERTYPE=gcc)
  endif()
  set(CMAKE_CXX_COMPILER_LAUNCHER env ${settings} ${HEMIOLA_CCACHE})
  add_compile_options(-ffile-prefix-map=${repository}=.)
endif()
