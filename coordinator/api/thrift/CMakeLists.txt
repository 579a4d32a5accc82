vow_library(thrift_api
  SOURCES handler.cc
  DEPENDS calls net_server)
