# The modules that have a library of their own. They use internal symbols that the shared library hides, so they require
# the static core.
function(vow_module_library name)
  cmake_parse_arguments(ARG "" "" "PARTS;LINKS" ${ARGN})
  list(TRANSFORM ARG_PARTS REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>")

  set(target vow_module_${name})
  add_library(${target} STATIC ${ARG_PARTS})
  set_target_properties(${target} PROPERTIES LINKER_LANGUAGE CXX OUTPUT_NAME vow-${name} EXPORT_NAME ${name})
  vow_isolate(${target})
  target_link_libraries(${target} PUBLIC vow_sdk_static PRIVATE ${ARG_LINKS})
  if(VOW_KIND STREQUAL "static")
    add_library(Vow::${name} ALIAS ${target})
    if(VOW_INSTALL)
      add_dependencies(installed ${target})
    endif()
  endif()
endfunction()

vow_module_library(relay PARTS vow_relay)
# A project that embeds Vow compiles the relay only if it links it.
if(NOT VOW_BUILD_TESTS AND NOT (VOW_INSTALL AND VOW_KIND STREQUAL "static"))
  set_target_properties(vow_module_relay PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

# The test kit embeds a coordinator.
if(VOW_BUILD_COORDINATOR)
  vow_module_library(testing
    PARTS vow_sdk_testing vow_service vow_service_types vow_delivery vow_node vow_machine vow_access vow_lock vow_saga vow_txn vow_json
      vow_raft vow_calls vow_thrift_api vow_registered_state vow_net_server vow_storage
    LINKS SQLite::SQLite3 PocoJSON PocoFoundation)
endif()
