# The test kit library, which embeds a coordinator. It uses internal symbols that the shared library hides, so
# it requires the static core.
set(kit vow_sdk_testing vow_service vow_service_types vow_delivery vow_node vow_machine vow_access vow_lock vow_saga vow_txn vow_json vow_raft vow_calls vow_thrift_api
  vow_registered_state vow_net_server vow_storage)
list(TRANSFORM kit REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>")
add_library(vow_module_testing STATIC ${kit})
set_target_properties(vow_module_testing PROPERTIES LINKER_LANGUAGE CXX OUTPUT_NAME vow-testing EXPORT_NAME testing)
vow_isolate(vow_module_testing)
target_link_libraries(vow_module_testing PUBLIC vow_sdk_static PRIVATE SQLite::SQLite3 PocoJSON PocoFoundation)
if(VOW_KIND STREQUAL "static")
  add_library(Vow::testing ALIAS vow_module_testing)
endif()
