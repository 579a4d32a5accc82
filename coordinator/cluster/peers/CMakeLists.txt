vow_library(peers
  SOURCES address.cc codec.cc identity.cc link.cc links.cc queue.cc service.cc
  PRECOMPILED services
  DEPENDS machine node net_server
  LINKS vow_thrift_peer)
