# Programs on the installed library; docs/guides/own-programs.md explains them.
cmake_minimum_required(VERSION 4.4)
project(examples CXX)
find_package(hemiola 0.6 REQUIRED)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()
# These let the compiler use the widest vector instructions of this machine, also for dot products.
add_compile_options(-march=native -ffast-math)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  add_compile_options(-mprefer-vector-width=512)
endif()

foreach(name count ratings stream two_towers dense)
  add_executable(${name} ${name}.cc)
  target_link_libraries(${name} PRIVATE hemiola::hemiola)
endforeach()
