# Helpers for VowModules.cmake, used both by the build and by find_package(Vow).
set(Vow_MODULES "")

# Appends the name to Vow_MODULES and stores the arguments in Vow_NAME_DEBIAN, _PKG_CONFIG, _PACKAGE, _LINKS,
# _PC_LIBS, _WITH_LIBRARY and _OPTIONAL.
macro(vow_module name)
  list(APPEND Vow_MODULES ${name})
  cmake_parse_arguments(Vow_${name} "WITH_LIBRARY;OPTIONAL" "DEBIAN" "PKG_CONFIG;PACKAGE;LINKS;PC_LIBS" ${ARGN})
endmacro()

# Finds a module's dependencies. Sets `links` to their targets, or to an empty string if any is missing.
function(vow_find_driver name links)
  set(targets ${Vow_${name}_LINKS})
  if(Vow_${name}_PKG_CONFIG)
    find_package(PkgConfig QUIET)
    if(PkgConfig_FOUND)
      pkg_check_modules(VOW_${name} QUIET IMPORTED_TARGET ${Vow_${name}_PKG_CONFIG})
    endif()
    set(targets PkgConfig::VOW_${name})
  elseif(Vow_${name}_PACKAGE)
    find_package(${Vow_${name}_PACKAGE} QUIET)
  else()
    set(targets Vow::sdk)
  endif()
  foreach(target ${targets})
    if(NOT TARGET ${target})
      set(targets "")
    endif()
  endforeach()
  set(${links} "${targets}" PARENT_SCOPE)
endfunction()
