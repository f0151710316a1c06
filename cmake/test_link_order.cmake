# Makes the test programs run the optimised copies of the libraries' templates and inline functions.
#
# Every object file that uses such a function, for example std::vector<int>::push_back, has a copy
# of it, and the linker keeps the first copy that it sees. Normally that is the one in a test's own
# sources, which are compiled without optimisation (precompiled_headers.cmake). The libraries would
# then call that slow copy too, which costs the simulations up to about a quarter of their time.

# Sets `result` to the project's static libraries that `target` links, directly or indirectly.
function(hemiola_linked_libraries target result)
  set(found "")
  set(pending ${target})
  while(pending)
    list(POP_FRONT pending current)
    get_target_property(linked ${current} LINK_LIBRARIES)
    list(FILTER linked INCLUDE REGEX "^hemiola_")
    foreach(library ${linked})
      if(NOT library IN_LIST found)
        list(APPEND found ${library})
        list(APPEND pending ${library})
      endif()
    endforeach()
  endwhile()
  set(${result} ${found} PARENT_SCOPE)
endfunction()

# Puts the libraries before the program's own object files on the linker's command line. Nothing
# refers to their contents at that point, so the linker must be told to take them whole.
function(hemiola_link_libraries_first program)
  hemiola_linked_libraries(${program} libraries)
  list(REMOVE_ITEM libraries hemiola_tests)  # it has main(), and is not optimised either
  list(TRANSFORM libraries REPLACE "(.+)" "$<TARGET_FILE:\\1>")
  target_link_options(${program} PRIVATE -Wl,--whole-archive ${libraries} -Wl,--no-whole-archive)
endfunction()
