# Asio is slow to compile, so only this executable includes it. examples/frameworks/asio covers Boost.Asio.
vow_test_executable(asio PRECOMPILED services)

# Debian 12's Asio does not detect the coroutines of Clang.
target_compile_definitions(asio_test PRIVATE ASIO_HAS_CO_AWAIT=1)

vow_test(sdk_asio IN asio
  SOURCES asio_test.cc
  DEPENDS sdk_postgres postgres_server in_process_cluster
  LABELS slow asan tsan)
