# The target hemiola::hemiola, and its package for find_package(hemiola). The package has the
# program, the public headers and the engine's libraries. The applications in apps/ are installed
# only as part of the program.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

add_library(hemiola_library INTERFACE)
add_library(hemiola::hemiola ALIAS hemiola_library)
set_target_properties(hemiola_library PROPERTIES EXPORT_NAME hemiola)
target_link_libraries(hemiola_library INTERFACE hemiola_launcher)
target_compile_features(hemiola_library INTERFACE cxx_std_23)
target_include_directories(hemiola_library SYSTEM INTERFACE
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)

if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
set(archives)
foreach(folder ${HEMIOLA_FOLDERS})
  if(EXISTS ${PROJECT_SOURCE_DIR}/hemiola/${folder}/folder.cmake)
    list(APPEND archives hemiola_${folder})
  endif()
endforeach()
set(package ${CMAKE_INSTALL_LIBDIR}/cmake/hemiola)
install(TARGETS hemiola RUNTIME COMPONENT library)
install(TARGETS hemiola_library ${archives} EXPORT targets
        ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR}/hemiola COMPONENT library)
install(EXPORT targets NAMESPACE hemiola:: DESTINATION ${package} COMPONENT library)
install(DIRECTORY include/hemiola TYPE INCLUDE COMPONENT library MESSAGE_NEVER)

set(config ${PROJECT_BINARY_DIR}/package/hemiola-config)
file(WRITE ${config}.cmake [[
include(CMakeFindDependencyMacro)
find_dependency(Threads)
find_dependency(OpenSSL)
find_dependency(ZLIB)
find_dependency(fmt 9)
find_dependency(Boost 1.74 CONFIG COMPONENTS context)
include(${CMAKE_CURRENT_LIST_DIR}/targets.cmake)
]])
write_basic_package_version_file(${config}-version.cmake COMPATIBILITY SameMinorVersion)
install(FILES ${config}.cmake ${config}-version.cmake DESTINATION ${package} COMPONENT library)
