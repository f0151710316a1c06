# Programs on the installed library; docs/guides/own-programs.md explains them.
cmake_minimum_required(VERSION 3.25)
project(examples CXX)
find_package(hemiola 0.1 REQUIRED)

foreach(name count ratings two_towers dense own_model)
  add_executable(${name} ${name}.cc)
  target_link_libraries(${name} PRIVATE hemiola::hemiola)
  target_compile_options(${name} PRIVATE -O3 -march=native -ffast-math)
endforeach()
