# Shared by servers and clients.
vow_library(net
  SOURCES dialer.cc event_loop.cc handshake.cc message.cc network.cc socket.cc stream.cc
  DEPENDS tls
  LINKS vow_thrift_client)

# The framed server, independent of any service.
if(VOW_BUILD_COORDINATOR)
  vow_library(net_server
    SOURCES acceptor.cc connection.cc connection_table.cc io_thread.cc server.cc
    DEPENDS net)
endif()
