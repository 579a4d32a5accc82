# Packages the SDK as one library, built from the objects of the internal libraries, plus optional modules.
option(VOW_SDK_SHARED "Build the SDK core as a shared library" ${BUILD_SHARED_LIBS})
if(VOW_SDK_SHARED)
  set(VOW_KIND shared)
  set(other static)
else()
  set(VOW_KIND static)
  set(other shared)
endif()

include(VowDependencies.cmake)
include(VowModules.cmake)
include(VowInstall.cmake)
if(Vow_MISSING)
  message(FATAL_ERROR "${Vow_MISSING}")
endif()

add_library(vow_private_fmt OBJECT private_fmt.cc)
target_link_libraries(vow_private_fmt PRIVATE vow_options fmt::fmt)

# The static and shared libraries use the same objects. With hidden visibility, position-independent code
# costs nothing.
set(parts vow_private_fmt vow_sdk vow_json_text vow_rpc_client vow_net vow_tls vow_thrift_client vow_types vow_base)
set_target_properties(${parts} PROPERTIES
  POSITION_INDEPENDENT_CODE ON
  CXX_VISIBILITY_PRESET hidden
  VISIBILITY_INLINES_HIDDEN ON)
list(TRANSFORM parts REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>" OUTPUT_VARIABLE objects)

function(vow_sdk_library kind type)
  set(target vow_sdk_${kind})
  add_library(${target} ${type} ${objects})
  set_target_properties(${target} PROPERTIES
    LINKER_LANGUAGE CXX
    OUTPUT_NAME vow-sdk
    EXPORT_NAME sdk
    VERSION ${PROJECT_VERSION}
    # Before 1.0, each minor version may break the ABI.
    SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
  target_include_directories(${target} INTERFACE
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/participant-sdk/cpp/include>
    $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_compile_features(${target} INTERFACE cxx_std_20)
endfunction()

# Makes fmt and Thrift private to a static library; see README.md. Extra arguments go to the script.
function(vow_isolate target)
  file(MD5 ${CMAKE_CURRENT_SOURCE_DIR}/isolate.cmake checksum)
  add_custom_command(TARGET ${target} POST_BUILD VERBATIM
    COMMAND ${CMAKE_COMMAND} -DLIBRARY=$<TARGET_FILE:${target}> -DAR=${CMAKE_AR} -DNM=${CMAKE_NM}
            -DOBJCOPY=${CMAKE_OBJCOPY} -DRENAME_THRIFT=${VOW_THRIFT_IS_STATIC} -DCHECKSUM=${checksum} ${ARGN}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/isolate.cmake)
  # Static libraries ignore LINK_DEPENDS. A changed command line makes the build tool run the script again.
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS isolate.cmake)
endfunction()

vow_sdk_library(static STATIC)
if(VOW_THRIFT_IS_STATIC)
  vow_isolate(vow_sdk_static -DBUNDLE=${VOW_THRIFT_LIBRARY})
else()
  vow_isolate(vow_sdk_static)
  target_link_libraries(vow_sdk_static PRIVATE ${VOW_THRIFT_LIBRARY})
endif()
target_link_libraries(vow_sdk_static PRIVATE ${Vow_DEPENDENCIES})

vow_sdk_library(shared SHARED)
target_sources(vow_sdk_shared PRIVATE libc_variables.cc)
target_link_libraries(vow_sdk_shared PRIVATE ${VOW_THRIFT_LIBRARY} ${Vow_DEPENDENCIES})
target_link_options(vow_sdk_shared PRIVATE
  LINKER:--no-undefined
  LINKER:--wrap=stderr,--wrap=__libc_single_threaded
  LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
set_target_properties(vow_sdk_shared PROPERTIES LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)

add_library(Vow::sdk ALIAS vow_sdk_${VOW_KIND})
# The tests install both kinds.
if(NOT VOW_BUILD_TESTS)
  set_target_properties(vow_sdk_${other} PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

include(VowModuleLibraries.cmake)
if(VOW_INSTALL)
  vow_install_sdk(${VOW_KIND} sdk)
  add_dependencies(installed vow_sdk_${VOW_KIND})
  vow_install_sdk(${other} sdk-${other} EXCLUDE_FROM_ALL)
endif()

# Each module has two targets: vow_sdk_NAME links the internal libraries, for Vow's tests; Vow::NAME is for
# users.
foreach(name ${Vow_MODULES})
  if(Vow_${name}_WITH_LIBRARY)
    continue()
  endif()
  vow_find_driver(${name} links)
  if(links)
    add_library(vow_sdk_${name} INTERFACE)
    target_link_libraries(vow_sdk_${name} INTERFACE vow_sdk ${links})
    add_library(vow_module_${name} INTERFACE)
    target_link_libraries(vow_module_${name} INTERFACE Vow::sdk ${links})
    add_library(Vow::${name} ALIAS vow_module_${name})
  elseif(VOW_BUILD_COORDINATOR AND NOT Vow_${name}_OPTIONAL)
    message(FATAL_ERROR "the coordinator's command line and the tests of Vow::${name} need ${Vow_${name}_DEBIAN}")
  else()
    message(STATUS "Vow::${name} is skipped: it requires ${Vow_${name}_DEBIAN}")
  endif()
endforeach()
