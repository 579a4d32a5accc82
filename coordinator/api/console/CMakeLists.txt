file(GLOB files CONFIGURE_DEPENDS *.html *.css *.js *.svg)
set(generated ${CMAKE_CURRENT_BINARY_DIR}/files.cc)
add_custom_command(
  OUTPUT ${generated}
  COMMAND ${CMAKE_COMMAND} "-DFROM=${files}" -DTO=${generated} -DHEADER=coordinator/api/console/files.h -DNAMESPACE=vow::console
          -P ${PROJECT_SOURCE_DIR}/cmake/embed.cmake
  DEPENDS ${files} ${PROJECT_SOURCE_DIR}/cmake/embed.cmake
  COMMENT "Embedding the console"
  VERBATIM)

vow_library(console SOURCES ${generated})
