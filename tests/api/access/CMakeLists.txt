vow_test(access_control IN api
  SOURCES console_login_test.cc credentials_test.cc listener_quota_test.cc ownership_test.cc poll_disconnect_test.cc roles_test.cc
  DEPENDS http_fakes in_process_cluster rpc_client
  LABELS asan tsan)
