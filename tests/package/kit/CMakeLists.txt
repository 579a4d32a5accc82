# An application's test that uses the test kit instead of a separate coordinator.
cmake_minimum_required(VERSION 3.25)
project(kit LANGUAGES CXX)

find_package(Vow REQUIRED COMPONENTS sqlite testing)

add_executable(kit kit.cc)
target_link_libraries(kit PRIVATE Vow::sqlite Vow::testing)
