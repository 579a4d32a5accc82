vow_library(config
  SOURCES config/config.cc config/config_keys.cc config/memory_limit.cc
  PRECOMPILED services
  DEPENDS net process)

vow_library(server
  SOURCES backup.cc fd_limits.cc http_step_sender.cc identity.cc node_options.cc node_process.cc node_store.cc
          peer_network.cc process_memory.cc serve.cc logging/audit_writer.cc logging/election_log.cc
          supported_version.cc
  PRECOMPILED services
  DEPENDS discovery service history http json peers process seata thrift_api storage)
set_source_files_properties(supported_version.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
