vow_library(peers
  SOURCES address.cc codec.cc connection.cc identity.cc link.cc links.cc queue.cc resolver.cc service.cc
  DEPENDS machine node net_server
  LINKS vow_thrift_peer)
