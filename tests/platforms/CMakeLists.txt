# The application of smoke_test.py. `./dev test platforms` builds it against each platform's installed SDK.
cmake_minimum_required(VERSION 3.25)
project(transfer LANGUAGES CXX)

find_package(Vow REQUIRED COMPONENTS postgres)

add_executable(transfer transfer.cc)
target_link_libraries(transfer PRIVATE Vow::postgres)
