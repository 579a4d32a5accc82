# Builds as part of Vow, or standalone against an installed Vow:
#
#   cmake -S examples/frameworks/asio -B build/bank-asio -DCMAKE_PREFIX_PATH=~/vow
#   cmake --build build/bank-asio
cmake_minimum_required(VERSION 3.25)
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  project(bank_asio LANGUAGES CXX)
  find_package(Vow 0.3 REQUIRED COMPONENTS postgres mysql)
endif()
find_package(Boost 1.74 REQUIRED CONFIG)
find_package(Poco REQUIRED COMPONENTS Foundation JSON)

add_executable(bank_asio main.cc accounts.cc)
target_link_libraries(bank_asio PRIVATE Vow::postgres Vow::mysql Boost::headers Poco::JSON)
target_compile_definitions(bank_asio PRIVATE VOW_USE_BOOST_ASIO)

# Boost 1.74 does not detect the coroutines of Clang.
target_compile_definitions(bank_asio PRIVATE BOOST_ASIO_HAS_CO_AWAIT=1)
