# Unlike the SDK, this library links the drivers.
vow_library(database_tools
  SOURCES database_url.cc mysql.cc participant_database.cc postgres.cc seata_branches.cc sqlite.cc
  PRECOMPILED sdk
  DEPENDS sdk
  LINKS vow_sdk_postgres vow_sdk_mysql vow_sdk_sqlite)
