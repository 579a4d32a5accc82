vow_library(rpc
  SOURCES handler.cc
  DEPENDS calls network_server)
