vow_test(node_store IN server
  SOURCES config/config_file_test.cc config/config_test.cc log_test.cc node_store_test.cc
  DEPENDS config server test_support
  LABELS asan)
# Not run under sanitizers: their object checks need file descriptors and report false errors without them.
vow_test(open_files IN server SOURCES fd_limits_test.cc DEPENDS cli server test_support)
# Not run under sanitizers, because it replaces pwrite(), which they intercept.
vow_test(full_disks IN server SOURCES full_disks_test.cc DEPENDS cli in_process_cluster test_support)
vow_test(server IN server
  SOURCES member_names_test.cc saga_start_test.cc service_secrets_test.cc startup_test.cc
  DEPENDS in_process_cluster http_fakes rest_service test_support)
find_package(Poco REQUIRED COMPONENTS Foundation Net)
vow_test(step_requests IN server SOURCES http_step_sender_test.cc named_service_test.cc DEPENDS server rest_service test_support LINKS Poco::Net Poco::Foundation LABELS asan tsan)
vow_test(secure_cluster IN server SOURCES secure_cluster_test.cc DEPENDS in_process_cluster sdk_sqlite test_support LABELS asan)
vow_test(membership IN server SOURCES membership_test.cc DEPENDS cli server sdk test_support LABELS asan)

if(NOT VOW_SANITIZED)
  add_test(NAME json_log COMMAND tests/server/json_log_test $<TARGET_FILE:vow> WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  set_tests_properties(json_log PROPERTIES LABELS slow RESOURCE_LOCK dev_cluster_ports)
endif()
