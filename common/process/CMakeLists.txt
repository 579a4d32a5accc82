find_package(glog REQUIRED CONFIG)
find_package(tomlplusplus REQUIRED)

vow_library(process
  SOURCES certificate_watcher.cc config_file.cc log.cc log_lines.cc named_service.cc service_settings.cc setting_values.cc
  DEPENDS json net types
  LINKS glog::glog tomlplusplus::tomlplusplus)
