cmake_minimum_required(VERSION 3.25)
project(Vow VERSION 0.1.0 LANGUAGES C CXX)

# A project that embeds Vow gets only the participant SDK by default; see docs/develop/cpp/linking.md.
include(CMakeDependentOption)
option(VOW_BUILD_COORDINATOR "Build the coordinator" ${PROJECT_IS_TOP_LEVEL})
cmake_dependent_option(VOW_BUILD_TESTS "Build tests and benchmarks" ${PROJECT_IS_TOP_LEVEL} VOW_BUILD_COORDINATOR OFF)
option(VOW_BUILD_EXAMPLES "Build the examples" ${VOW_BUILD_TESTS})
option(VOW_INSTALL "Generate install rules" ${PROJECT_IS_TOP_LEVEL})

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
include(GNUInstallDirs)
include(VowPrecompiledHeaders)
include(VowTargets)

find_package(Threads REQUIRED)
find_package(fmt REQUIRED)
find_package(PkgConfig REQUIRED)
include(VowThrift)

if(VOW_INSTALL)
  add_custom_target(installed COMMENT "Built all targets that `cmake --install` needs")
endif()

add_subdirectory(thrift)
add_subdirectory(common)
if(VOW_BUILD_COORDINATOR)
  find_package(SQLite3 REQUIRED)
  add_subdirectory(storage)
  add_subdirectory(coordinator)
endif()
add_subdirectory(participant-sdk/cpp)
if(VOW_BUILD_EXAMPLES)
  add_subdirectory(examples)
endif()

if(VOW_BUILD_TESTS)
  enable_testing()
  include(VowTests)
  find_package(GTest REQUIRED)
  find_package(benchmark REQUIRED)
  add_subdirectory(tests)
  add_subdirectory(examples/order-payment/demo) # starts its databases with tests/support
  # Benchmarks are built on demand (`./dev bench`, or the target bench/all), except those that also run as tests.
  add_subdirectory(bench EXCLUDE_FROM_ALL)
  set_target_properties(bench_failover PROPERTIES EXCLUDE_FROM_ALL OFF)
endif()

if(VOW_PRECOMPILE_HEADERS)
  vow_precompile_headers(${PROJECT_SOURCE_DIR})
endif()
