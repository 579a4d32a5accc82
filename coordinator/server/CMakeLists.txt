pkg_check_modules(GLOG REQUIRED IMPORTED_TARGET libglog)

vow_library(server
  SOURCES audit_writer.cc certificate_watcher.cc identity.cc log.cc node_options.cc node_process.cc node_store.cc peer_network.cc fd_limits.cc serve.cc
          http_step_sender.cc election_log.cc log_lines.cc process_memory.cc
  DEPENDS discovery service history http peers thrift_api storage
  LINKS PkgConfig::GLOG)
