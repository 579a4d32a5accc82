find_package(Poco REQUIRED COMPONENTS Net)

vow_test_program(http_steps SOURCES http_steps.cc PRECOMPILED services DEPENDS bench_processes rest_service)
vow_test_program(lock_faults SOURCES lock_faults.cc PRECOMPILED services DEPENDS bench_processes LINKS Poco::Net)
vow_test_program(lock_pauses SOURCES lock_pauses.cc PRECOMPILED services
  DEPENDS bench_processes sdk_postgres sdk_mysql sdk_sqlite postgres_server mysql_server)

add_test(NAME http_steps COMMAND http_steps --seconds 10)
add_test(NAME lock_faults COMMAND lock_faults --seconds 10 --held 1000)
add_test(NAME lock_pauses COMMAND lock_pauses --pauses 5)
set_tests_properties(http_steps lock_faults lock_pauses PROPERTIES LABELS slow TIMEOUT 300)
set_tests_properties(http_steps PROPERTIES RUN_SERIAL ON) # a TLS handshake must fit into a timeout of 200 ms
set_tests_properties(lock_faults PROPERTIES COST 50) # mostly waits, so it should not start last

# Full-length runs. They assert latencies, so nothing else may run meanwhile.
foreach(program http_steps lock_faults lock_pauses)
  add_test(NAME ${program}_long COMMAND ${program})
  set_tests_properties(${program}_long PROPERTIES LABELS full RUN_SERIAL ON)
endforeach()
