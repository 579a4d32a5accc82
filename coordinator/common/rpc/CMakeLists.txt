# Calls, as the participant SDK makes them too: it knows nothing of the coordinator's inside.
vow_library(rpc_client
  SOURCES caller.cc channel.cc channel_connect.cc channel_link.cc client.cc reactor.cc
  DEPENDS net)
