# Builds the gRPC example and the tests of vow/grpc.h against an installed Vow.
cmake_minimum_required(VERSION 3.25)
project(grpc_test LANGUAGES CXX)

find_package(Vow REQUIRED COMPONENTS grpc sqlite testing)
find_package(GTest REQUIRED)

add_compile_options(-Wall -Wextra -Werror)
set(example ${PROJECT_SOURCE_DIR}/../../../examples/grpc)
add_subdirectory(${example} example)
target_compile_options(payments_proto PRIVATE -w)

add_executable(grpc_test grpc_test.cc)
target_link_libraries(grpc_test PRIVATE payments_proto Vow::sqlite Vow::testing GTest::gmock GTest::gtest_main)
