# Precompiled headers. Every target gets the set `standard`, and names further sets with the argument PRECOMPILED of
# vow_library() or vow_test_program(). A change to a header in a set recompiles all users of the set, so the sets have only
# headers that most of those users include anyway.
include_guard()

option(VOW_PRECOMPILE_HEADERS "Precompile the headers that most sources include" OFF)

set(vow_standard_headers
  <algorithm> <array> <atomic> <chrono> <condition_variable> <deque> <filesystem> <fstream> <functional> <future> <map>
  <memory> <mutex> <optional> <set> <span> <sstream> <string> <thread> <unordered_map> <variant> <vector>
  <fmt/format.h> <fmt/ranges.h>)
set(vow_standard_links fmt::fmt vow_options)

set(vow_gtest_headers <gmock/gmock.h>)
set(vow_gtest_links GTest::gmock)

set(vow_services_headers <coordinator/service/context/leader_context.h> <coordinator/service/coordinator.h>)
set(vow_services_links vow_thrift_client vow_thrift_records)

set(vow_sdk_headers <participant-sdk/cpp/core/client_core.h>)
set(vow_sdk_links vow_thrift_client)

# Applies to all targets in the directory and its subdirectories. Call it once their compile options are final.
function(vow_precompile_headers directory)
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  foreach(target ${targets})
    get_target_property(type ${target} TYPE)
    get_target_property(sources ${target} SOURCES)
    if(type MATCHES "STATIC_LIBRARY|EXECUTABLE" AND sources MATCHES "\\.cc")
      vow_use_precompiled_header(${target})
    endif()
  endforeach()

  get_directory_property(subdirectories DIRECTORY ${directory} SUBDIRECTORIES)
  foreach(subdirectory ${subdirectories})
    vow_precompile_headers(${subdirectory})
  endforeach()
endfunction()

function(vow_use_precompiled_header target)
  get_property(sets TARGET ${target} PROPERTY VOW_PRECOMPILED)
  list(SORT sets)
  list(PREPEND sets standard)

  # A precompiled header is valid only with the options that it was built with.
  get_property(options TARGET ${target} PROPERTY COMPILE_OPTIONS)
  list(FILTER options INCLUDE REGEX "^-O")
  get_target_property(is_in_sdk ${target} POSITION_INDEPENDENT_CODE)
  if(is_in_sdk)
    list(APPEND options -fPIC -fvisibility=hidden -fvisibility-inlines-hidden)
  endif()

  # Vow's headers depend on this macro, and Clang does not notice that a precompiled header was built without it.
  get_target_property(links ${target} LINK_LIBRARIES)
  if(links MATCHES "_injected" AND sets MATCHES "services|sdk" AND NOT VOW_SANITIZED)
    list(APPEND options -DVOW_BUG_INJECTION)
  endif()

  string(REGEX REPLACE ";-fvisibility[^;]*" "" name "vow_precompiled;${sets};${options}")
  string(MAKE_C_IDENTIFIER "${name}" precompiled)
  if(NOT TARGET ${precompiled})
    vow_add_precompiled_header(${precompiled} "${sets}" "${options}")
  endif()
  target_precompile_headers(${target} REUSE_FROM ${precompiled})

  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(${target} PRIVATE -fpch-preprocess) # lets ccache skip the precompiled headers
    # libstdc++ suppresses these false positives in std::string with pragmas, which GCC 12 loses in a precompiled header.
    target_compile_options(${target} PRIVATE -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread)
  endif()
endfunction()

function(vow_add_precompiled_header target sets options)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/empty.cc CONTENT "")
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/empty.cc)
  set_target_properties(${target} PROPERTIES UNITY_BUILD OFF EXPORT_COMPILE_COMMANDS OFF)
  target_compile_options(${target} PRIVATE ${options})
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/participant-sdk/cpp/include)

  foreach(set ${sets})
    target_precompile_headers(${target} PRIVATE ${vow_${set}_headers})
    target_link_libraries(${target} PRIVATE ${vow_${set}_links})
  endforeach()
endfunction()

if(VOW_PRECOMPILE_HEADERS)
  # CMake would mark the headers as system headers, which hides the warnings in Vow's own.
  set(CMAKE_PCH_PROLOGUE "")
  # Lets ccache reuse a precompiled header after its sources were touched.
  add_compile_options("$<$<CXX_COMPILER_ID:Clang>:SHELL:-Xclang -fno-pch-timestamp>")
  # Linking fmt or POCO adds these definitions. They affect the precompiled headers, so all targets must have them.
  add_compile_definitions(FMT_SHARED _FILE_OFFSET_BITS=64 _LARGEFILE64_SOURCE _REENTRANT _THREAD_SAFE _XOPEN_SOURCE=500)
endif()
