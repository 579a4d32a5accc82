vow_library(discovery
  SOURCES peer_query.cc bootstrap.cc discovery.cc wire.cc
  PRECOMPILED services
  DEPENDS peers rpc_client)
