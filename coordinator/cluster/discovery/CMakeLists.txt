vow_library(discovery
  SOURCES peer_query.cc bootstrap.cc discovery.cc wire.cc
  DEPENDS peers rpc_client)
