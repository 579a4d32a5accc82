# Three services, each with its own database. Builds as part of Vow, or standalone against an installed Vow:
#
#   cmake -S examples/order-payment -B build/order-payment -DCMAKE_PREFIX_PATH=~/vow
#   cmake --build build/order-payment
cmake_minimum_required(VERSION 3.25)
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  project(order-payment LANGUAGES CXX)
  find_package(Vow 0.3 REQUIRED COMPONENTS poco postgres mysql sqlite relay)
endif()

# Code shared by the services.
add_library(shop STATIC database/database.cc database/mysql.cc database/postgres.cc database/sqlite.cc http/server.cc tracing.cc)
target_include_directories(shop PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_features(shop PUBLIC cxx_std_20)
target_link_libraries(shop PUBLIC Vow::poco PRIVATE Vow::postgres Vow::mysql Vow::sqlite)

set(SHOP_OPENTELEMETRY "" CACHE PATH "Installation prefix of opentelemetry-cpp's shared libraries; enables tracing")
if(SHOP_OPENTELEMETRY)
  set_source_files_properties(tracing.cc PROPERTIES
    COMPILE_DEFINITIONS SHOP_OPENTELEMETRY COMPILE_OPTIONS "-isystem;${SHOP_OPENTELEMETRY}/include")
  foreach(part trace exporter_otlp_http resources common)
    find_library(SHOP_OTEL_${part} opentelemetry_${part} HINTS ${SHOP_OPENTELEMETRY}/lib REQUIRED)
    target_link_libraries(shop PRIVATE ${SHOP_OTEL_${part}})
  endforeach()
  # The prefix may have newer versions of system libraries, such as libstdc++, which are found only at run time.
  target_link_options(shop INTERFACE LINKER:--allow-shlib-undefined)
endif()

add_executable(shop-inventory inventory/main.cc)
add_executable(shop-payments payments/main.cc payments/charger.cc)
target_link_libraries(shop-payments PRIVATE Vow::relay)
add_executable(shop-orders orders/main.cc)
add_executable(shop-settlement settlement/main.cc)
# The same services without Vow, for comparison.
add_executable(shop-without-vow without-vow/main.cc)
find_package(SQLite3 REQUIRED)
target_link_libraries(shop-without-vow PRIVATE SQLite::SQLite3)
foreach(service shop-inventory shop-payments shop-orders shop-settlement shop-without-vow)
  target_link_libraries(${service} PRIVATE shop)
endforeach()
