pkg_check_modules(GLOG REQUIRED IMPORTED_TARGET libglog)

vow_library(server
  SOURCES identity.cc log.cc node_options.cc node_process.cc node_store.cc fd_limits.cc serve.cc
          http_step_sender.cc
  DEPENDS discovery dispatch history http peers rpc storage
  LINKS PkgConfig::GLOG)
