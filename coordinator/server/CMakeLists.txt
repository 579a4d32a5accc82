find_package(glog REQUIRED CONFIG)
find_package(tomlplusplus REQUIRED)

vow_library(config
  SOURCES config/config.cc ../../common/process/config_file.cc config/config_keys.cc config/memory_limit.cc ../../common/process/service_settings.cc
  PRECOMPILED services
  DEPENDS net
  LINKS tomlplusplus::tomlplusplus)

vow_library(server
  SOURCES backup.cc ../../common/process/certificate_watcher.cc fd_limits.cc http_step_sender.cc identity.cc ../../common/process/named_service.cc node_options.cc node_process.cc node_store.cc
          peer_network.cc process_memory.cc serve.cc logging/audit_writer.cc logging/election_log.cc ../../common/process/log.cc ../../common/process/log_lines.cc
          supported_version.cc
  PRECOMPILED services
  DEPENDS discovery service history http json peers seata thrift_api storage
  LINKS glog::glog)
set_source_files_properties(supported_version.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
