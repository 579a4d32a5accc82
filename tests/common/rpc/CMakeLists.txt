vow_test(rpc_parts IN common SOURCES connection_table_test.cc parts_test.cc DEPENDS net_server rpc_client LABELS asan)
vow_test(rpc_connections IN common SOURCES channel_test.cc dialer_test.cc server_test.cc DEPENDS thrift_api rpc_client LABELS asan tsan)
vow_test(rpc_hostile IN common SOURCES hostile_test.cc DEPENDS thrift_api rpc_client LABELS slow)
