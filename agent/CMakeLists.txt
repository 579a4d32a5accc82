find_package(Poco REQUIRED COMPONENTS Foundation Net)
pkg_check_modules(rdkafka REQUIRED IMPORTED_TARGET rdkafka>=2.0.2)

vow_library(agent
  SOURCES agent.cc monitor.cc agent_config.cc
    http_sink.cc kafka_producer.cc kafka_sink.cc request_sink.cc saga_sink.cc
  PRECOMPILED services
  DEPENDS config server inspection
  LINKS PkgConfig::rdkafka Poco::Net Poco::Foundation)
