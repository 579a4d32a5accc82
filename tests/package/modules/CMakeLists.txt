# Verifies that a program links with all modules that connect to servers.
cmake_minimum_required(VERSION 3.25)
project(modules LANGUAGES CXX)

find_package(Vow REQUIRED COMPONENTS postgres mysql poco thrift)

set(generated ${CMAKE_CURRENT_BINARY_DIR}/Payments.cpp ${CMAKE_CURRENT_BINARY_DIR}/payments_types.cpp
  ${CMAKE_CURRENT_BINARY_DIR}/vow_types.cpp)
add_custom_command(
  OUTPUT ${generated}
  COMMAND thrift -r --gen cpp:no_skeleton -I ${Vow_IDL_DIR} -out ${CMAKE_CURRENT_BINARY_DIR}
          ${CMAKE_CURRENT_SOURCE_DIR}/payments.thrift
  DEPENDS payments.thrift)

add_executable(modules modules.cc ${generated})
target_include_directories(modules PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(modules PRIVATE Vow::postgres Vow::mysql Vow::poco Vow::thrift)
