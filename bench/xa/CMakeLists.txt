# Transactions across real databases. The servers come from the test support libraries.
add_library(vow_bench_accounts STATIC accounts_mysql.cc accounts_postgres.cc accounts_sqlite.cc server_cpu.cc
  sync_counter.cc traffic.cc floor.cc called_service.cc comparison.cc environment.cc network.cc system_calls.cc
  atomikos.cc two_branches.cc)
# This file defines send() and recv(), so it must not share a translation unit with their callers.
set_source_files_properties(traffic.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_link_libraries(vow_bench_accounts PUBLIC vow_bench_processes vow_sdk_postgres vow_sdk_mysql vow_sdk_sqlite
  vow_postgres_server vow_mysql_server)

foreach(name xa_pg xa_mysql xa_mariadb xa_sqlite xa_counts failover_rows)
  add_executable(bench_${name} ${name}.cc)
  target_link_libraries(bench_${name} PRIVATE vow_bench_accounts)
  # `./dev bench` expects all benchmarks in one directory.
  set_target_properties(bench_${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bench)
endforeach()

add_test(NAME xa_counts COMMAND bench_xa_counts)
# The SDK's timers make system calls too, so the count for each transaction grows if other tests slow it down.
set_tests_properties(xa_counts PROPERTIES LABELS slow TIMEOUT 600 RUN_SERIAL TRUE)

# Short runs double as tests. The result is printed only after the balances have been verified. Two PostgreSQL
# branches must take eight round trips, plus a fraction for background queries.
add_test(NAME xa_round_trips COMMAND bench_xa_pg --seconds 20 --rounds 1 --threads 4 --only disjoint)
set_tests_properties(xa_round_trips PROPERTIES LABELS full TIMEOUT 300 PASS_REGULAR_EXPRESSION
  [[_vow_database_round_trips_per_tx":(7\.9|8\.[0-4])..,"disjoint_floor_database_round_trips_per_tx":(7\.9|8\.[01])]])
add_test(NAME failover_rows COMMAND bench_failover_rows --trials 1)
set_tests_properties(failover_rows PROPERTIES LABELS full TIMEOUT 300)
