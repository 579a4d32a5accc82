# `vow_thrift(client OPTIONS ...)` builds the library vow_thrift_client from client.thrift. Include its headers as
# "thrift/gen/client/...".
find_program(VOW_THRIFT thrift REQUIRED)
find_program(VOW_PYTHON python3 REQUIRED)
find_library(VOW_LIBTHRIFT libthrift.a REQUIRED)
pkg_check_modules(VOW_EVENT REQUIRED IMPORTED_TARGET libevent)

function(vow_thrift name options)
  set(out ${PROJECT_BINARY_DIR}/generated/thrift/gen/${name})
  set(sources ${ARGN})
  list(TRANSFORM sources PREPEND ${out}/)
  add_custom_command(
    OUTPUT ${sources}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${out}
    COMMAND ${VOW_THRIFT} --gen cpp:no_skeleton,${options} -out ${out}
            ${CMAKE_CURRENT_SOURCE_DIR}/${name}.thrift
    # Vow has its own transport. Thrift's clients and processor, which end a service's source, would double its size.
    COMMAND sed -i "/^void [A-Za-z]*Client::/,$ { /^}.*namespace$/!d }" ${sources}
    VERBATIM
    DEPENDS ${name}.thrift
    COMMENT "Generating from ${name}.thrift")
  add_library(vow_thrift_${name} STATIC ${sources})
  # Suppress warnings in generated code and in Thrift's headers.
  target_include_directories(vow_thrift_${name} SYSTEM PUBLIC ${PROJECT_BINARY_DIR}/generated)
  target_compile_options(vow_thrift_${name} PRIVATE -w)
  if(VOW_SANITIZED)
    target_compile_options(vow_thrift_${name} PRIVATE -O0)
  endif()
  # Thrift stores any received number in an enum; the value is validated afterwards.
  if(VOW_SANITIZE_ADDRESS)
    target_compile_options(vow_thrift_${name} PUBLIC -fno-sanitize=enum)
  endif()
  # Link statically: the shared library pulls in Qt and ICU.
  target_link_libraries(vow_thrift_${name} PUBLIC ${VOW_LIBTHRIFT} PkgConfig::VOW_EVENT Threads::Threads)
endfunction()

vow_thrift(client moveable_types Coordinator.cpp client_types.cpp)
# Generate calls.h, fields.h and openapi.json from the annotations; see README.md.
set(VOW_CLIENT_GENERATED ${PROJECT_BINARY_DIR}/generated/thrift/gen/client)
add_custom_command(
  OUTPUT ${VOW_CLIENT_GENERATED}/calls.h ${VOW_CLIENT_GENERATED}/fields.h ${VOW_CLIENT_GENERATED}/openapi.json
  COMMAND ${CMAKE_COMMAND} -E make_directory ${VOW_CLIENT_GENERATED}
  COMMAND ${VOW_THRIFT} --gen xml -out ${VOW_CLIENT_GENERATED} client.thrift
  COMMAND ${VOW_PYTHON} -B cpp.py ${VOW_CLIENT_GENERATED}
  COMMAND ${VOW_PYTHON} -B openapi.py ${VOW_CLIENT_GENERATED}
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
  DEPENDS client.thrift interface.py cpp.py openapi.py
  COMMENT "Generating API metadata from client.thrift")
target_sources(vow_thrift_client PRIVATE ${VOW_CLIENT_GENERATED}/calls.h)
if(VOW_BUILD_COORDINATOR)
  vow_thrift(peer moveable_types Peer.cpp peer_types.cpp)

  # Stored records need no generated structs, only a header that declares their fields.
  set(records ${PROJECT_BINARY_DIR}/generated/thrift/gen/records)
  add_custom_command(
    OUTPUT ${records}/schema.h
    COMMAND ${CMAKE_COMMAND} -E make_directory ${records}
    COMMAND ${VOW_THRIFT} --gen xml -out ${records} records.thrift
    COMMAND ${VOW_PYTHON} -B records.py ${records}
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
    DEPENDS records.thrift records.py
    COMMENT "Generating from records.thrift")
  add_library(vow_thrift_records INTERFACE ${records}/schema.h)
  target_include_directories(vow_thrift_records SYSTEM INTERFACE ${PROJECT_BINARY_DIR}/generated)
  target_link_libraries(vow_thrift_records INTERFACE ${VOW_LIBTHRIFT})
endif()
