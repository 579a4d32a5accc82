find_package(CURL REQUIRED)
find_package(Poco REQUIRED COMPONENTS Foundation Net JSON Util)
find_package(prometheus-cpp REQUIRED CONFIG)

vow_library(http
  SOURCES connection.cc metrics.cc health.cc message.cc request_parser.cc forwarder.cc router.cc server.cc calls.cc
          console.cc ../../../common/http/client.cc ../../../common/http/host_resolver.cc allowed_hosts.cc exchange.cc
  PRECOMPILED services
  DEPENDS calls console net_server
  LINKS Poco::Net Poco::Foundation prometheus-cpp::core CURL::libcurl)
