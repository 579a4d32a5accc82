find_package(Poco REQUIRED COMPONENTS Foundation Net JSON Util)
find_package(prometheus-cpp REQUIRED CONFIG)

vow_library(http
  SOURCES connection.cc metrics.cc health.cc message.cc request_parser.cc forwarder.cc router.cc server.cc calls.cc
          console.cc allowed_hosts.cc exchange.cc
  PRECOMPILED services
  DEPENDS calls console http_common net_server
  LINKS Poco::Net Poco::Foundation prometheus-cpp::core)
