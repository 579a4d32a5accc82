pkg_check_modules(GLOG REQUIRED IMPORTED_TARGET libglog)

vow_library(server
  SOURCES identity.cc log.cc node_options.cc node_process.cc node_store.cc open_files.cc serve.cc
          step_requests.cc
  DEPENDS discovery dispatch history http peers rpc storage
  LINKS PkgConfig::GLOG)
