pkg_check_modules(libmariadb REQUIRED IMPORTED_TARGET libmariadb)
find_package(Poco REQUIRED COMPONENTS Foundation JSON Net)

# Starts, calls and kills nodes and services. The tests of whole processes use it too.
vow_library(demo_processes
  SOURCES cluster.cc http.cc process.cc response_gate.cc
  DEPENDS base
  LINKS Poco::Net Poco::JSON)
target_compile_definitions(vow_demo_processes PRIVATE VOW_BINARY="$<TARGET_FILE:vow>")
add_dependencies(vow_demo_processes vow)

# The program behind `./dev demo`, also run by the `readme` test. It needs the example, which is not built
# with sanitizers.
if(NOT VOW_BUILD_EXAMPLES OR VOW_SANITIZED)
  return()
endif()

vow_test_program(demo
  SOURCES main.cc databases.cc shop.cc scenario.cc reporter.cc traffic.cc watch.cc live_totals.cc
  DEPENDS demo_processes sdk_postgres sdk_mysql sdk_sqlite postgres_server mysql_server
  LINKS SQLite::SQLite3 PkgConfig::libmariadb)
target_compile_definitions(demo PRIVATE VOW_BINARY="$<TARGET_FILE:vow>" SHOP_DIR="$<TARGET_FILE_DIR:shop-orders>"
  VOW_SOURCE="${PROJECT_SOURCE_DIR}")
add_dependencies(demo vow shop-orders shop-payments shop-inventory shop-settlement shop-without-vow)
