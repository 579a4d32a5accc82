# Builds against an installed Vow:
#
#   cmake -S examples/grpc -B build/grpc -DCMAKE_PREFIX_PATH=~/vow
#   cmake --build build/grpc
cmake_minimum_required(VERSION 3.25)
project(grpc_shop LANGUAGES CXX)

find_package(Vow 0.3 REQUIRED COMPONENTS grpc sqlite)
find_package(Protobuf REQUIRED)
find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)

add_custom_command(
  OUTPUT payments.pb.cc payments.grpc.pb.cc
  COMMAND protobuf::protoc -I ${PROJECT_SOURCE_DIR} --cpp_out=. --grpc_out=. --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN}
          payments.proto
  DEPENDS payments.proto)
add_library(payments_proto STATIC payments.pb.cc payments.grpc.pb.cc)
target_include_directories(payments_proto SYSTEM PUBLIC ${PROJECT_BINARY_DIR})
target_link_libraries(payments_proto PUBLIC Vow::grpc protobuf::libprotobuf)

foreach(program orders payments)
  add_executable(${program} ${program}.cc)
  target_link_libraries(${program} PRIVATE payments_proto Vow::sqlite)
endforeach()
