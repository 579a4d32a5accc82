# The SDK uses this part, so it does not depend on POCO.
vow_library(json_text
  SOURCES text.cc
  DEPENDS base)

if(NOT VOW_BUILD_COORDINATOR)
  return()
endif()

find_package(Poco REQUIRED COMPONENTS Foundation JSON)
vow_library(json
  SOURCES json.cc
  DEPENDS base json_text
  LINKS Poco::JSON Poco::Foundation)
