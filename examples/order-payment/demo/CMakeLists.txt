# The program behind `./dev demo`, also run by the `readme` test. It needs the example, which is not built
# with sanitizers.
if(NOT VOW_BUILD_EXAMPLES OR VOW_SANITIZED)
  return()
endif()

pkg_check_modules(libmariadb REQUIRED IMPORTED_TARGET libmariadb)
find_package(Poco REQUIRED COMPONENTS Foundation JSON Net)

vow_test_program(demo
  SOURCES main.cc cluster.cc databases.cc response_gate.cc http.cc process.cc shop.cc scenario.cc reporter.cc traffic.cc watch.cc
  DEPENDS postgres_server mysql_server
  LINKS Poco::Net Poco::JSON fmt::fmt SQLite::SQLite3 PkgConfig::libmariadb)
target_compile_definitions(demo PRIVATE VOW_BINARY="$<TARGET_FILE:vow>" SHOP_DIR="$<TARGET_FILE_DIR:shop-orders>"
  VOW_SOURCE="${PROJECT_SOURCE_DIR}")
add_dependencies(demo vow shop-orders shop-payments shop-inventory shop-settlement shop-without-vow)
