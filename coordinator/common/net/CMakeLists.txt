# What a server and its clients share.
vow_library(net
  SOURCES events.cc message.cc socket.cc
  DEPENDS base
  LINKS vow_thrift_client)

# Serves frames, whatever is in them.
if(VOW_BUILD_COORDINATOR)
  vow_library(net_server
    SOURCES connection.cc io_thread.cc listener.cc server.cc
    DEPENDS net)
endif()
