# Transactions across real databases. The servers come from the test support libraries.
add_library(vow_bench_accounts STATIC accounts_mariadb.cc accounts_postgres.cc accounts_sqlite.cc server_cpu.cc
  sync_counter.cc comparison.cc two_branches.cc)
target_link_libraries(vow_bench_accounts PUBLIC vow_bench_load vow_sdk_postgres vow_sdk_mysql vow_sdk_sqlite
  vow_postgres_server vow_mysql_server)

foreach(databases pg mariadb sqlite mixed)
  add_executable(bench_xa_${databases} xa_${databases}.cc)
  target_link_libraries(bench_xa_${databases} PRIVATE vow_bench_accounts)
  # `./dev bench` expects all benchmarks in one directory.
  set_target_properties(bench_xa_${databases} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)
endforeach()
