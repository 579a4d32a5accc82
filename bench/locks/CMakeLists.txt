set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bench)
pkg_check_modules(libnghttp2 REQUIRED IMPORTED_TARGET libnghttp2)
find_package(Poco REQUIRED COMPONENTS Net)

add_executable(bench_locks locks.cc etcd.cc)
target_link_libraries(bench_locks PRIVATE vow_bench_processes PkgConfig::libnghttp2 Poco::Net)
