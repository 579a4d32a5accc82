add_executable(bench_log_append log_append.cc counting_vfs.cc)
target_link_libraries(bench_log_append PRIVATE vow_storage)

# Closed-loop RPC clients.
add_library(vow_bench_calls STATIC calls.cc)
target_link_libraries(vow_bench_calls PUBLIC vow_rpc_client)

add_executable(bench_trivial_call trivial_call.cc bare_echo.cc)
target_link_libraries(bench_trivial_call PRIVATE vow_thrift_api vow_bench_calls event_pthreads)

# In-process clusters and transaction load.
add_library(vow_bench_load STATIC commit_load.cc)
target_link_libraries(vow_bench_load PUBLIC vow_in_process_cluster vow_bench_calls)

add_executable(bench_decide decide.cc)
target_link_libraries(bench_decide PRIVATE vow_bench_load)

add_library(vow_bench_processes STATIC processes.cc)
target_link_libraries(vow_bench_processes PUBLIC vow_bench_load vow_http_fakes)
target_compile_definitions(vow_bench_processes PRIVATE VOW_BINARY="$<TARGET_FILE:vow>")
add_dependencies(vow_bench_processes vow)

add_executable(bench_failover failover.cc)
target_link_libraries(bench_failover PRIVATE vow_bench_processes)

# The tests build these too.
set_target_properties(vow_bench_calls vow_bench_load vow_bench_processes bench_failover PROPERTIES VOW_PRECOMPILED services)

add_executable(bench_waiting_sagas waiting_sagas.cc)
target_link_libraries(bench_waiting_sagas PRIVATE vow_bench_processes)

add_executable(bench_memory memory/flood.cc memory/memory.cc)
target_link_libraries(bench_memory PRIVATE vow_bench_processes)

add_executable(bench_decide3 decide3.cc)
target_link_libraries(bench_decide3 PRIVATE vow_bench_load)

add_executable(bench_growth growth.cc)
target_link_libraries(bench_growth PRIVATE vow_bench_load)

add_executable(bench_sagas sagas.cc)
target_link_libraries(bench_sagas PRIVATE vow_bench_load vow_sdk)

add_executable(bench_scale_out scale_out.cc)
target_link_libraries(bench_scale_out PRIVATE vow_bench_processes vow_sdk)

# The C++ client of compare/compare.py. Its name keeps it out of the list of benchmarks.
add_executable(vow_bench_tcc_load compare/tcc_load.cc)
target_link_libraries(vow_bench_tcc_load PRIVATE vow_sdk fmt::fmt)

# The network of latency/compare.py.
add_executable(vow_bench_delay latency/delay.cc xa/network.cc)
target_link_libraries(vow_bench_delay PRIVATE vow_bench_processes)

# Row contention.
foreach(name rows deadlocks)
  add_executable(bench_${name} ${name}.cc)
  target_link_libraries(bench_${name} PRIVATE vow_in_process_cluster vow_sdk_postgres vow_sdk_mysql vow_sdk_sqlite
    vow_postgres_server vow_mysql_server)
endforeach()

# A short run doubles as a test that killing the leader under load loses no commit.
add_test(NAME failover COMMAND bench_failover --kills 3 --dir ${CMAKE_CURRENT_BINARY_DIR})
set_tests_properties(failover PROPERTIES LABELS slow TIMEOUT 300)

add_subdirectory(xa)
add_subdirectory(locks)
