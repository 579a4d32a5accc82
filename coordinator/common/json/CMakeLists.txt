find_package(Poco REQUIRED COMPONENTS Foundation JSON)

vow_library(json
  SOURCES json.cc
  DEPENDS base
  LINKS Poco::JSON Poco::Foundation)
