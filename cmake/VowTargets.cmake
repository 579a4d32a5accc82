# Compiler options, and the function that defines Vow's libraries.
include_guard()

option(VOW_WERROR "Treat warnings as errors" OFF)
option(VOW_SANITIZE_ADDRESS "Build with AddressSanitizer and UndefinedBehaviorSanitizer" OFF)
option(VOW_SANITIZE_THREAD "Build with ThreadSanitizer" OFF)
option(VOW_FUZZ "Build with libFuzzer's coverage instrumentation; requires Clang" OFF)

string(TOUPPER "${CMAKE_BUILD_TYPE}" build_type)
string(REGEX MATCH "-O[1-3s]" VOW_OPTIMIZED "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${build_type}}")

# The depend mode saves a run of the preprocessor for each cache miss. Clones do not share entries, because precompiled
# headers contain absolute paths. The tunable gives the compiler's heap huge pages, which saves page faults.
find_program(VOW_CCACHE ccache)
if(VOW_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER env GLIBC_TUNABLES=glibc.malloc.hugetlb=1
    CCACHE_DEPEND=1 CCACHE_SLOPPINESS=pch_defines,time_macros ${VOW_CCACHE})
endif()

# Source locations are relative to the source root. Debug builds keep full paths for the debugger.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=)
endif()

# GCC starts garbage collection at 128 MB, which nearly every source exceeds. A higher threshold saves 5% of compile time.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=786432>)

# The SDK's packaging renames symbols in object files, which link-time optimization would hide from it. The tested
# configurations never enable it.
if(NOT VOW_BUILD_TESTS)
  add_compile_options(-fno-lto)
endif()

# mold links much faster. The shipped binaries, which are optimized, use the default linker.
if(VOW_BUILD_TESTS)
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=mold VOW_HAS_MOLD)
  if(VOW_HAS_MOLD AND NOT VOW_OPTIMIZED)
    add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-fuse-ld=mold>)
  endif()
endif()

# Sanitizer builds are only for tests, so they compile each library once, with bug injection.
set(VOW_SANITIZED OFF)
if(VOW_SANITIZE_ADDRESS OR VOW_SANITIZE_THREAD)
  set(VOW_SANITIZED ON)
  add_compile_definitions(VOW_BUG_INJECTION)
endif()

if(VOW_SANITIZE_ADDRESS)
  set(VOW_SANITIZER_LABEL asan)
  add_compile_options(-fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer)
  add_compile_options($<$<CXX_COMPILER_ID:Clang>:-fsanitize-ignorelist=${CMAKE_CURRENT_LIST_DIR}/sanitizer_ignorelist.txt>)
  add_link_options(-fsanitize=address,undefined)
elseif(VOW_SANITIZE_THREAD)
  set(VOW_SANITIZER_LABEL tsan)
  add_compile_options(-fsanitize=thread -fno-omit-frame-pointer)
  add_link_options(-fsanitize=thread)
endif()
if(VOW_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

# Clang reports a deprecated function that libstdc++ 12 calls in std::stable_sort. The GCC builds keep the warning.
add_compile_options($<$<CXX_COMPILER_ID:Clang>:-Wno-deprecated-declarations>)

# Options of all Vow targets.
#
# The presets use unity builds, since parsing headers takes half of the compile time. Names in anonymous namespaces must
# therefore be unique within a target. GCC treats the sources of a unity build as headers, hence -Wno-subobject-linkage.
# Clang would report local names that shadow those of other sources in the unit.
add_library(vow_options INTERFACE)
target_include_directories(vow_options INTERFACE ${PROJECT_SOURCE_DIR})
target_compile_options(vow_options INTERFACE
  -Werror=switch # a new state must not compile until the audit and the recovery handle it
  -Wall -Wextra $<$<BOOL:${VOW_WERROR}>:-Werror>
  $<IF:$<CXX_COMPILER_ID:GNU>,-Wshadow=local,$<$<NOT:$<BOOL:${CMAKE_UNITY_BUILD}>>:-Wshadow>>
  $<$<AND:$<BOOL:${CMAKE_UNITY_BUILD}>,$<COMPILE_LANG_AND_ID:CXX,GNU>>:-Wno-subobject-linkage>)

# `vow_library(raft SOURCES a.cc DEPENDS base storage)` defines vow_raft for the product, and vow_raft_injected for the
# simulators: the same sources with the injectable bugs compiled in, but disabled. SIMULATES marks a part of a simulator,
# which has only the second variant. VowPrecompiledHeaders.cmake describes PRECOMPILED.
function(vow_library name)
  cmake_parse_arguments(ARG "SIMULATES" "" "SOURCES;DEPENDS;LINKS;PRECOMPILED" ${ARGN})
  if(NOT ARG_SIMULATES OR VOW_SANITIZED)
    vow_add_library(${name} "")
  endif()
  if(VOW_SANITIZED)
    add_library(vow_${name}_injected ALIAS vow_${name})
    return()
  endif()
  vow_add_library(${name} _injected)
  target_compile_definitions(vow_${name}_injected PUBLIC VOW_BUG_INJECTION)
  # This variant is built only if a simulator needs it. Tools that read compile_commands.json should see each file once,
  # with the product's options.
  set_target_properties(vow_${name}_injected PROPERTIES EXPORT_COMPILE_COMMANDS ${ARG_SIMULATES} EXCLUDE_FROM_ALL ON)
endfunction()

# Defines one variant of a library from the arguments of vow_library.
macro(vow_add_library name variant)
  set(target vow_${name}${variant})
  add_library(${target} STATIC ${ARG_SOURCES})
  set_target_properties(${target} PROPERTIES VOW_PRECOMPILED "${ARG_PRECOMPILED}")
  target_link_libraries(${target} PUBLIC vow_options ${ARG_LINKS})
  foreach(dependency ${ARG_DEPENDS})
    target_link_libraries(${target} PUBLIC vow_${dependency}${variant})
  endforeach()
endmacro()
