# What tests and simulators share. No test framework here: simulators are not tests.
vow_library(test_support
  SOURCES faulty_disk.cc faulty_file.cc file_image.cc name_table.cc sqlite_vfs.cc
  DEPENDS base
  LINKS SQLite::SQLite3)

vow_test(faulty_disk
  SOURCES faulty_disk_test.cc
  DEPENDS test_support)

# A cell of real nodes in the program that uses it.
vow_library(in_process_cluster SOURCES in_process_cluster.cc DEPENDS cli server)

# A PostgreSQL server of a test's own.
pkg_check_modules(libpqxx REQUIRED IMPORTED_TARGET libpqxx)
vow_library(postgres_server
  SOURCES postgres_server.cc
  DEPENDS base
  LINKS PkgConfig::libpqxx)

vow_test(postgres_server
  SOURCES postgres_server_test.cc
  DEPENDS postgres_server
  LABELS slow)
