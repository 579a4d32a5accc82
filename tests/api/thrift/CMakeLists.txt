vow_test(rpc_handler IN api SOURCES closed_connection_test.cc handler_test.cc overload_test.cc DEPENDS thrift_api rpc_client LABELS asan tsan)
