vow_library(seata
  SOURCES access_keys.cc codec.cc connection.cc dialect.cc listener.cc metadata.cc participant.cc
    requests.cc upstream.cc
  PRECOMPILED services
  DEPENDS http rpc_client)
