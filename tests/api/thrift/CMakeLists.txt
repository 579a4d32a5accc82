vow_test(rpc_handler SOURCES closed_connection_test.cc handler_test.cc DEPENDS rpc rpc_client LABELS asan tsan)
