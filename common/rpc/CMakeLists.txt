# The RPC client. The participant SDK links it, so it must not depend on coordinator internals.
vow_library(rpc_client
  SOURCES caller.cc channel.cc channel_link.cc client.cc credentials.cc
  DEPENDS net)
