find_package(CURL REQUIRED)
find_package(Poco REQUIRED COMPONENTS Foundation Net JSON Util)
find_package(prometheus-cpp REQUIRED CONFIG)

vow_library(http
  SOURCES connection.cc figures.cc health.cc message.cc reader.cc relay.cc router.cc server.cc calls.cc
          console.cc sender.cc
  DEPENDS calls console network_server
  LINKS Poco::Net Poco::Foundation prometheus-cpp::core CURL::libcurl)
