# Builds as part of Vow, or standalone against an installed Vow:
#
#   cmake -S examples/sagas -B build/sagas -DCMAKE_PREFIX_PATH=~/vow
#   cmake --build build/sagas
cmake_minimum_required(VERSION 3.25)
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR)
  project(sagas LANGUAGES CXX)
  find_package(Vow 0.3 REQUIRED)
endif()
find_package(Poco REQUIRED COMPONENTS Foundation JSON)

add_executable(saga-worker main.cc approval.cc order.cc trip.cc)
target_compile_features(saga-worker PRIVATE cxx_std_20)
target_link_libraries(saga-worker PRIVATE Vow::sdk Poco::JSON)
