# The conformance program of the C++ SDK. `./dev test --clients` runs it.
vow_test_program(conformance_bank SOURCES bank.cc DEPENDS sdk_poco sdk_postgres sdk_mysql sdk_sqlite)
