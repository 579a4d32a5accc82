# Precompiles the headers that nearly every source includes: the standard library, fmt and, for tests, GoogleTest. Vow's own
# headers are left out, so that no change to Vow invalidates the result. GCC accepts a precompiled header only with the
# options that it was built with, so there is one for each combination of options.
include_guard()

option(VOW_PRECOMPILE_HEADERS "Precompile the headers of the standard library, fmt and GoogleTest" OFF)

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
  set(headers
    <algorithm> <array> <atomic> <chrono> <condition_variable> <deque> <fstream> <functional> <future> <map>
    <memory> <mutex> <optional> <set> <span> <sstream> <string> <thread> <unordered_map> <variant> <vector> <fmt/format.h>)
  set(libraries fmt::fmt)

  get_target_property(options ${target} COMPILE_OPTIONS)
  list(FILTER options INCLUDE REGEX "^-O|^-fno-sanitize")
  get_target_property(is_in_sdk ${target} POSITION_INDEPENDENT_CODE)
  if(is_in_sdk)
    list(APPEND options -fPIC -fvisibility=hidden -fvisibility-inlines-hidden)
  endif()
  get_target_property(links ${target} LINK_LIBRARIES)
  if(links MATCHES "GTest::")
    list(APPEND headers <filesystem> <gmock/gmock.h>)
    list(APPEND libraries GTest::gmock)
  endif()

  string(MD5 combination "${options};${libraries}")
  string(SUBSTRING "vow_precompiled_${combination}" 0 22 precompiled)
  if(NOT TARGET ${precompiled})
    file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/empty.cc CONTENT "")
    add_library(${precompiled} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/empty.cc)
    set_target_properties(${precompiled} PROPERTIES UNITY_BUILD OFF EXPORT_COMPILE_COMMANDS OFF)
    target_compile_options(${precompiled} PRIVATE ${options})
    target_link_libraries(${precompiled} PRIVATE ${libraries})
    target_precompile_headers(${precompiled} PRIVATE ${headers})
  endif()
  target_precompile_headers(${target} REUSE_FROM ${precompiled})
  target_compile_options(${target} PRIVATE -fpch-preprocess) # lets ccache skip the precompiled headers
  # libstdc++ suppresses these false positives in std::string with pragmas, which GCC 12 loses in a precompiled header.
  target_compile_options(${target} PRIVATE -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread)
endfunction()

# Linking fmt or POCO adds these definitions. They affect the precompiled headers, so all targets must have them.
if(VOW_PRECOMPILE_HEADERS)
  add_compile_definitions(FMT_SHARED _FILE_OFFSET_BITS=64 _LARGEFILE64_SOURCE _REENTRANT _THREAD_SAFE _XOPEN_SOURCE=500)
endif()
