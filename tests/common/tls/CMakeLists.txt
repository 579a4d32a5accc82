vow_test(tls IN common SOURCES context_test.cc handshake_test.cc DEPENDS certificates http thrift_api rpc_client LABELS asan tsan)
