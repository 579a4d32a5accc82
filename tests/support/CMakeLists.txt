vow_library(test_main SOURCES test_main.cc PRECOMPILED gtest LINKS GTest::gmock)

# Shared by tests and simulators, so it must not depend on the test framework.
vow_library(test_support
  SOURCES faulty_disk.cc faulty_file.cc file_image.cc name_table.cc sqlite_vfs.cc
  DEPENDS base
  LINKS SQLite::SQLite3)

vow_test(faulty_disk IN storage
  SOURCES faulty_disk_test.cc
  DEPENDS test_support)

# An in-process cluster of real nodes.
vow_library(in_process_cluster SOURCES in_process_cluster.cc PRECOMPILED services DEPENDS cli server)

# A REST service for HTTP steps.
vow_library(rest_service SOURCES rest_service.cc DEPENDS base certificates)

# A client of the Seata listener.
vow_library(seata_client SOURCES seata_client.cc seata_frames.cc PRECOMPILED services DEPENDS http_fakes)

# A private PostgreSQL server for a test.
pkg_check_modules(libpqxx REQUIRED IMPORTED_TARGET libpqxx)
vow_library(postgres_server
  SOURCES postgres_server.cc
  DEPENDS base
  LINKS PkgConfig::libpqxx)

vow_test(postgres_server IN adapters
  SOURCES postgres_server_test.cc
  DEPENDS postgres_server
  LABELS slow)
