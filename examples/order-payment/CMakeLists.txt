# Three services, each with its own database. Builds as part of Vow, or standalone against an installed Vow:
#
#   cmake -S examples/order-payment -B build/order-payment -DCMAKE_PREFIX_PATH=~/vow
#   cmake --build build/order-payment
cmake_minimum_required(VERSION 3.25)
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  project(order-payment LANGUAGES CXX)
  find_package(Vow 0.1 REQUIRED COMPONENTS poco postgres mysql sqlite)
endif()

# Code shared by the services.
add_library(shop STATIC database/database.cc database/mysql.cc database/postgres.cc database/sqlite.cc http/server.cc)
target_include_directories(shop PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_features(shop PUBLIC cxx_std_20)
target_link_libraries(shop PUBLIC Vow::poco PRIVATE Vow::postgres Vow::mysql Vow::sqlite)

add_executable(shop-inventory inventory/main.cc)
add_executable(shop-payments payments/main.cc payments/charger.cc)
add_executable(shop-orders orders/main.cc)
add_executable(shop-settlement settlement/main.cc)
# The same services without Vow, for comparison.
add_executable(shop-without-vow without-vow/main.cc)
find_package(SQLite3 REQUIRED)
target_link_libraries(shop-without-vow PRIVATE SQLite::SQLite3)
foreach(service shop-inventory shop-payments shop-orders shop-settlement shop-without-vow)
  target_link_libraries(${service} PRIVATE shop)
endforeach()
