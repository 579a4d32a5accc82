# An application with its own fmt, Thrift and libevent, which are in OWN_PREFIX.
cmake_minimum_required(VERSION 3.25)
project(own_libraries LANGUAGES CXX)

list(APPEND CMAKE_PREFIX_PATH ${OWN_PREFIX})
find_package(fmt 12 REQUIRED)
find_package(Vow REQUIRED COMPONENTS sqlite thrift)
find_package(PkgConfig REQUIRED)
pkg_check_modules(OWN REQUIRED IMPORTED_TARGET thrift>=0.22 libevent)

set(generated Payments.cpp payments_types.cpp vow_types.cpp)
add_custom_command(
  OUTPUT ${generated}
  COMMAND ${OWN_PREFIX}/bin/thrift -r --gen cpp:no_skeleton -I ${Vow_IDL_DIR} -out . ${PROJECT_SOURCE_DIR}/../modules/payments.thrift)

add_executable(shop ../shop.cc own_libraries.cc ${generated})
target_include_directories(shop PRIVATE ${PROJECT_BINARY_DIR})
target_compile_definitions(shop PRIVATE SHOP_HAS_OWN_LIBRARIES)
# The libraries in OWN_PREFIX need its newer C++ runtime.
target_link_libraries(shop PRIVATE Vow::sqlite Vow::thrift fmt::fmt PkgConfig::OWN ${OWN_PREFIX}/lib/libstdc++.so.6)
# Exporting all symbols gives the shared SDK every chance to bind to the wrong ones.
set_target_properties(shop PROPERTIES ENABLE_EXPORTS ON)
