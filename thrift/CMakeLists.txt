find_program(VOW_PYTHON python3 REQUIRED)
pkg_check_modules(VOW_EVENT REQUIRED IMPORTED_TARGET libevent)

# `vow_thrift(client Coordinator)` builds the library vow_thrift_client from client.thrift, whose service is Coordinator.
# Include its headers as "thrift/gen/client/...".
function(vow_thrift name service)
  set(out ${PROJECT_BINARY_DIR}/generated/thrift/gen/${name})
  add_custom_command(
    OUTPUT ${out}/${name}_types.cpp ${out}/${name}_types.h ${out}/${service}.h ${out}/${name}.xml
    COMMAND ${CMAKE_COMMAND} -E make_directory ${out}
    COMMAND ${VOW_THRIFT} --gen xml -out ${out} ${name}.thrift
    COMMAND ${VOW_PYTHON} -B service.py ${name}.thrift ${out}
    COMMAND ${VOW_THRIFT} --gen cpp:moveable_types -out ${out} ${out}/${name}.thrift
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
    DEPENDS ${name}.thrift interface.py service.py ${VOW_THRIFT}
    COMMENT "Generating from ${name}.thrift")

  add_library(vow_thrift_${name} STATIC ${out}/${name}_types.cpp)
  # Suppress warnings in generated code and in Thrift's headers.
  target_include_directories(vow_thrift_${name} SYSTEM PUBLIC ${PROJECT_BINARY_DIR}/generated)
  target_compile_options(vow_thrift_${name} PRIVATE -w)
  # Thrift stores any received number in an enum; the value is validated afterwards.
  if(VOW_SANITIZE_ADDRESS)
    target_compile_options(vow_thrift_${name} PUBLIC -fno-sanitize=enum)
  endif()
  target_link_libraries(vow_thrift_${name} PUBLIC vow_libthrift PkgConfig::VOW_EVENT Threads::Threads)
endfunction()

vow_thrift(client Coordinator)
# Generate calls.h, fields.h and openapi.json from the annotations; see README.md.
set(VOW_CLIENT_GENERATED ${PROJECT_BINARY_DIR}/generated/thrift/gen/client)
add_custom_command(
  OUTPUT ${VOW_CLIENT_GENERATED}/calls.h ${VOW_CLIENT_GENERATED}/fields.h
  COMMAND ${VOW_PYTHON} -B cpp.py ${VOW_CLIENT_GENERATED}
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
  DEPENDS ${VOW_CLIENT_GENERATED}/client.xml interface.py cpp.py
  COMMENT "Generating API metadata from client.thrift")
add_custom_command(
  OUTPUT ${VOW_CLIENT_GENERATED}/openapi.json
  COMMAND ${VOW_PYTHON} -B openapi.py ${VOW_CLIENT_GENERATED}
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
  DEPENDS ${VOW_CLIENT_GENERATED}/client.xml interface.py openapi.py saga_schemas.py
  COMMENT "Generating the OpenAPI document from client.thrift")
target_sources(vow_thrift_client PRIVATE ${VOW_CLIENT_GENERATED}/calls.h ${VOW_CLIENT_GENERATED}/openapi.json)
if(VOW_BUILD_COORDINATOR)
  vow_thrift(peer Peer)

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
  target_link_libraries(vow_thrift_records INTERFACE vow_libthrift)
endif()
