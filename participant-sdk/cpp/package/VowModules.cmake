# The SDK's optional modules: headers that are compiled against one of the user's libraries. Each entry
# defines the target Vow::NAME, a component of find_package(Vow), and the pkg-config package vow-sdk-NAME.
#
#   vow_module(NAME DEBIAN package PKG_CONFIG modules)
#   vow_module(NAME DEBIAN package PACKAGE find_package-arguments LINKS targets PC_LIBS linker-flags)
#
# A pkg-config package requires only the first of its modules, because Debian's libpq.pc does not work with --static.
#
# A module marked WITH_LIBRARY has its own static library and requires the static core. The coordinator and
# its tests can be built without the library of a module marked OPTIONAL.
include(${CMAKE_CURRENT_LIST_DIR}/VowDrivers.cmake)

vow_module(postgres DEBIAN libpqxx-dev PKG_CONFIG libpqxx libpq PC_LIBS -lpq)
vow_module(mysql DEBIAN libmariadb-dev PKG_CONFIG libmariadb)
vow_module(sqlite DEBIAN libsqlite3-dev PKG_CONFIG sqlite3)
vow_module(poco DEBIAN libpoco-dev PACKAGE Poco COMPONENTS Foundation JSON Net LINKS Poco::Net Poco::JSON
  PC_LIBS -lPocoNet -lPocoJSON -lPocoFoundation)
vow_module(thrift DEBIAN libthrift-dev PKG_CONFIG thrift)
vow_module(grpc OPTIONAL DEBIAN libgrpc++-dev PKG_CONFIG grpc++)
vow_module(relay WITH_LIBRARY PC_LIBS -lvow-relay)
vow_module(testing WITH_LIBRARY DEBIAN "libsqlite3-dev and libpoco-dev" PACKAGE SQLite3 LINKS SQLite::SQLite3
  PC_LIBS -lvow-testing -lsqlite3 -lPocoJSON -lPocoFoundation)
