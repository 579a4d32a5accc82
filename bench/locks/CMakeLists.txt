set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bench)
pkg_check_modules(libnghttp2 REQUIRED IMPORTED_TARGET libnghttp2)
find_package(Poco REQUIRED COMPONENTS Net)

add_executable(bench_locks locks.cc etcd.cc)
target_link_libraries(bench_locks PRIVATE vow_bench_processes PkgConfig::libnghttp2 Poco::Net)

# These two check correctness, so short runs are also registered as tests.
vow_test_program(bench_lock_faults SOURCES lock_faults.cc DEPENDS bench_processes LINKS Poco::Net)
vow_test_program(bench_lock_pauses SOURCES lock_pauses.cc
  DEPENDS bench_processes sdk_postgres sdk_mysql sdk_sqlite postgres_server mysql_server)
add_test(NAME lock_faults COMMAND bench_lock_faults --seconds 10 --held 1000)
add_test(NAME lock_pauses COMMAND bench_lock_pauses --pauses 5)
set_tests_properties(lock_faults lock_pauses PROPERTIES LABELS slow TIMEOUT 300)
set_tests_properties(lock_faults PROPERTIES COST 50) # mostly waits, so it should not start last
