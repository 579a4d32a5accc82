# Shared by servers and clients.
vow_library(net
  SOURCES events.cc message.cc socket.cc
  DEPENDS base
  LINKS vow_thrift_client)

# The framed server, independent of any service.
if(VOW_BUILD_COORDINATOR)
  vow_library(net_server
    SOURCES connection.cc io_thread.cc listener.cc server.cc
    DEPENDS net)
endif()
