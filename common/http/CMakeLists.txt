find_package(CURL REQUIRED)
find_package(prometheus-cpp REQUIRED CONFIG)

vow_library(http_common
  SOURCES client.cc host_resolver.cc metrics_text.cc
  DEPENDS net
  LINKS CURL::libcurl prometheus-cpp::core)
