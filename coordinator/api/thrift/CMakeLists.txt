vow_library(thrift_api
  SOURCES handler.cc
  PRECOMPILED services
  DEPENDS calls net_server)
