# Finds all libraries, so that one message can name those that are missing. scripts/setup.sh and
# environment.yml install them.

# A compiler from conda takes that environment's libraries, and any other the system's. With a
# mixture, the program would load conda's copies in place of those that it was linked with.
string(FIND "${CMAKE_CXX_COMPILER}" "$ENV{CONDA_PREFIX}/" conda_at)
if(DEFINED ENV{CONDA_PREFIX} AND conda_at EQUAL 0)
  list(PREPEND CMAKE_PREFIX_PATH $ENV{CONDA_PREFIX})
else()
  list(APPEND CMAKE_IGNORE_PREFIX_PATH $ENV{CONDA_PREFIX})
endif()

find_package(Threads REQUIRED)
find_package(fmt 9 QUIET)
find_package(OpenSSL 3 QUIET)
find_package(ZLIB QUIET)
find_package(BZip2 QUIET)
find_package(Boost 1.74 CONFIG QUIET COMPONENTS context)

set(missing)
foreach(package fmt OpenSSL ZLIB BZip2 Boost)
  if(NOT ${package}_FOUND)
    list(APPEND missing ${package})
  endif()
endforeach()

# For those that distributions ship without a package for CMake. A third argument names the binary.
macro(hemiola_find name header)
  find_path(${name}_INCLUDE_DIR ${header})
  if(${ARGC} EQUAL 3)
    find_library(${name}_LIBRARY ${ARGV2})
  endif()
  if(NOT ${name}_INCLUDE_DIR OR (${ARGC} EQUAL 3 AND NOT ${name}_LIBRARY))
    list(APPEND missing ${name})
  else()
    include_directories(SYSTEM ${${name}_INCLUDE_DIR})
  endif()
endmacro()
hemiola_find(CLI11 CLI/CLI.hpp)
hemiola_find(tomlplusplus toml++/toml.h)
hemiola_find(xxHash xxhash.h xxhash)
hemiola_find(zstd zstd.h zstd)

if(missing)
  list(JOIN missing ", " missing)
  message(FATAL_ERROR "Hemiola needs libraries that are missing or too old: ${missing}. Install "
    "them in one of these ways, and try again.\n"
    "  on any Linux:       conda env create -f environment.yml && conda activate hemiola\n"
    "  on Debian, as root: scripts/setup.sh\n")
endif()
