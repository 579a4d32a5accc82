# Finds the compiler, the headers and the library of one Thrift installation. Thrift's symbols are the same in all versions
# while its classes differ, so a mixture would link and then crash. Debian has no CMake package for Thrift.
#
#   VOW_THRIFT             the compiler
#   VOW_THRIFT_LIBRARY     the path of the library
#   VOW_THRIFT_IS_STATIC   whether that library is an archive
#   vow_libthrift          the target to link
include_guard()

pkg_check_modules(VOW_THRIFT_PC REQUIRED thrift)
list(GET VOW_THRIFT_PC_LINK_LIBRARIES 0 VOW_THRIFT_LIBRARY)

# Prefer an archive from the same directory: the SDK can contain it, and Debian's shared library pulls in Qt and ICU.
cmake_path(REPLACE_FILENAME VOW_THRIFT_LIBRARY libthrift.a OUTPUT_VARIABLE thrift_archive)
set(VOW_THRIFT_IS_STATIC OFF)
if(EXISTS ${thrift_archive})
  set(VOW_THRIFT_LIBRARY ${thrift_archive})
  set(VOW_THRIFT_IS_STATIC ON)
endif()

add_library(vow_libthrift INTERFACE IMPORTED)
target_include_directories(vow_libthrift INTERFACE ${VOW_THRIFT_PC_INCLUDE_DIRS})
target_link_libraries(vow_libthrift INTERFACE ${VOW_THRIFT_LIBRARY})

find_program(VOW_THRIFT thrift HINTS ${VOW_THRIFT_PC_PREFIX}/bin REQUIRED)
execute_process(COMMAND ${VOW_THRIFT} --version OUTPUT_VARIABLE thrift_version COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCH "[0-9]+(\\.[0-9]+)+" thrift_version "${thrift_version}")
if(NOT thrift_version VERSION_EQUAL VOW_THRIFT_PC_VERSION)
  message(FATAL_ERROR "${VOW_THRIFT} is Thrift ${thrift_version}, but ${VOW_THRIFT_LIBRARY} is Thrift "
    "${VOW_THRIFT_PC_VERSION}. Install the matching compiler and set VOW_THRIFT to its path.")
endif()
