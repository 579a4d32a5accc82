# Install rules for the SDK's headers, library, and CMake and pkg-config files. The result is relocatable.
include_guard()
include(CMakePackageConfigHelpers)
set(Vow_PACKAGE_DIR ${CMAKE_CURRENT_LIST_DIR})

# Installs the static or shared library as `component`. Extra arguments, such as EXCLUDE_FROM_ALL, go to
# install().
function(vow_install_sdk kind component)
  set(out ${CMAKE_CURRENT_BINARY_DIR}/${kind})
  set(cmake_dir ${CMAKE_INSTALL_LIBDIR}/cmake/Vow)
  set(install_args COMPONENT ${component} ${ARGN})

  install(DIRECTORY ${PROJECT_SOURCE_DIR}/participant-sdk/cpp/include/vow DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} ${install_args}
          FILES_MATCHING PATTERN *.h)
  # Included by the IDL of services that use Vow::thrift.
  install(FILES ${PROJECT_SOURCE_DIR}/thrift/vow.thrift DESTINATION ${CMAKE_INSTALL_DATADIR}/vow ${install_args})
  install(TARGETS vow_sdk_${kind} EXPORT Vow_${kind} LIBRARY ${install_args} ARCHIVE ${install_args})
  install(EXPORT Vow_${kind} FILE VowTargets_${kind}.cmake NAMESPACE Vow:: DESTINATION ${cmake_dir} ${install_args})

  foreach(name ${Vow_MODULES})
    if(Vow_${name}_WITH_LIBRARY AND kind STREQUAL "static" AND TARGET vow_module_${name})
      install(TARGETS vow_module_${name} EXPORT Vow_${name} ARCHIVE ${install_args})
      install(EXPORT Vow_${name} FILE VowTargets_${name}.cmake NAMESPACE Vow:: DESTINATION ${cmake_dir} ${install_args})
    endif()
  endforeach()

  set(VOW_KIND ${kind})
  configure_package_config_file(${Vow_PACKAGE_DIR}/VowConfig.cmake.in ${out}/VowConfig.cmake
    INSTALL_DESTINATION ${cmake_dir})
  set(compatible SameMajorVersion)
  if(PROJECT_VERSION_MAJOR EQUAL 0)
    set(compatible SameMinorVersion)
  endif()
  write_basic_package_version_file(${out}/VowConfigVersion.cmake COMPATIBILITY ${compatible})
  install(FILES ${out}/VowConfig.cmake ${out}/VowConfigVersion.cmake
    ${Vow_PACKAGE_DIR}/VowDependencies.cmake ${Vow_PACKAGE_DIR}/VowDrivers.cmake
    ${Vow_PACKAGE_DIR}/VowModules.cmake DESTINATION ${cmake_dir} ${install_args})

  vow_write_pc_files(${kind} ${out})
  install(DIRECTORY ${out}/ DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig ${install_args} FILES_MATCHING PATTERN *.pc)
endfunction()

function(vow_write_pc_files kind out)
  file(RELATIVE_PATH to_prefix ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig ${CMAKE_INSTALL_PREFIX})
  set(private "")
  if(kind STREQUAL "static")
    set(private "Requires.private: libevent libssl libcrypto libxxhash\nLibs.private: -pthread")
    if(NOT VOW_THRIFT_IS_STATIC)
      string(APPEND private " ${VOW_THRIFT_LIBRARY}")
    endif()
  endif()
  configure_file(${Vow_PACKAGE_DIR}/vow-sdk.pc.in ${out}/vow-sdk.pc @ONLY)

  foreach(name ${Vow_MODULES})
    if(Vow_${name}_WITH_LIBRARY AND NOT (kind STREQUAL "static" AND TARGET vow_module_${name}))
      continue()
    endif()
    list(JOIN Vow_${name}_PC_LIBS " " libs)
    set(requires "vow-sdk = ${PROJECT_VERSION}" ${Vow_${name}_PKG_CONFIG})
    list(SUBLIST requires 0 2 requires)
    list(JOIN requires ", " requires)
    configure_file(${Vow_PACKAGE_DIR}/vow-sdk-module.pc.in ${out}/vow-sdk-${name}.pc @ONLY)
  endforeach()
endfunction()
