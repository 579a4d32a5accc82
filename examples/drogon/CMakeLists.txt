# Builds against an installed Vow:
#
#   cmake -S examples/drogon -B build/drogon -DCMAKE_PREFIX_PATH=~/vow
#   cmake --build build/drogon
cmake_minimum_required(VERSION 3.25)
project(drogon_shop LANGUAGES CXX)

find_package(Vow 0.3 REQUIRED COMPONENTS sqlite)
find_package(Drogon REQUIRED CONFIG)

add_executable(shop shop.cc)
target_link_libraries(shop PRIVATE Vow::sqlite Drogon::Drogon)
