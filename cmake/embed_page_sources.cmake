# Writes the C++ file that defines page_source() of hemiola/record/page_sources.h. The build runs it
# whenever one of the files has changed:
#
#   cmake -DOUTPUT=page_sources.cc -P embed_page_sources.cmake -- FILE...
set(code "#include \"hemiola/record/page_sources.h\"\n\n")
string(APPEND code "std::string_view hemiola::record::page_source(std::string_view name) {\n")
math(EXPR last "${CMAKE_ARGC} - 1")
foreach(index RANGE 5 ${last})  # the arguments after `--`
  set(path "${CMAKE_ARGV${index}}")
  file(READ "${path}" content)
  get_filename_component(folder "${path}" DIRECTORY)
  get_filename_component(folder "${folder}" NAME)
  get_filename_component(name "${path}" NAME)
  string(APPEND code "  if (name == \"${folder}/${name}\") "
                     "return R\"embedded(${content})embedded\";\n")
endforeach()
file(WRITE "${OUTPUT}" "${code}  return {};\n}\n")
