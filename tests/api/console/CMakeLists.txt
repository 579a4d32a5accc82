# Used by `./dev test console`.
vow_test_program(console_service SOURCES service.cc DEPENDS sdk_postgres postgres_server txn)
add_dependencies(console_service vow)
