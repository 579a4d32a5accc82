# Makes a C++ source of texts:
#   cmake -DFROM=openapi.json -DTO=openapi.cc -DHEADER=coordinator/api/calls/openapi.h -DNAMESPACE=vow::api -DNAME=openapi -P embed.cmake
# Without NAME, FROM is a list, and the function files() has each text under the name of its file.
foreach(path ${FROM})
  file(READ ${path} text)
  get_filename_component(file ${path} NAME)
  set(literal "R\"embedded(${text})embedded\"")
  string(APPEND entries "{\"${file}\", ${literal}},\n")
endforeach()
if(NAME)
  set(definition "const std::string_view ${NAME} = ${literal};")
else()
  set(map "const std::map<std::string_view, std::string_view>")
  set(definition "${map}& files() {\nstatic ${map} all{\n${entries}};\nreturn all;\n}")
endif()
file(WRITE ${TO} "// Made by cmake/embed.cmake.
#include \"${HEADER}\"

namespace ${NAMESPACE} {

${definition}

}  // namespace ${NAMESPACE}
")
