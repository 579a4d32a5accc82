# Renames the symbols of fmt and Thrift in a static library, so that they never bind to an application's own copies. The
# members of the archive BUNDLE, if given, are added first. A shared Thrift library must keep its names.
#
#   cmake -DLIBRARY=libvow-sdk.a [-DBUNDLE=libthrift.a] -DRENAME_THRIFT=ON -DAR=ar -DNM=nm -DOBJCOPY=objcopy -P isolate.cmake
set(scratch ${LIBRARY}.isolate)
file(REMOVE_RECURSE ${scratch})
file(MAKE_DIRECTORY ${scratch})
set(in_scratch WORKING_DIRECTORY ${scratch} COMMAND_ERROR_IS_FATAL ANY)

if(BUNDLE)
  execute_process(COMMAND ${AR} x ${BUNDLE} ${in_scratch})
  file(GLOB members ${scratch}/*)
  execute_process(COMMAND ${AR} qs ${LIBRARY} ${members} ${in_scratch})
endif()

# A namespace is mangled as its length and its name. Every symbol that mentions one is renamed: references, template
# instantiations, typeinfo, and the local symbols that name COMDAT groups.
execute_process(COMMAND ${NM} --portability --quiet ${LIBRARY} OUTPUT_FILE ${scratch}/symbols ${in_scratch})
file(STRINGS ${scratch}/symbols symbols REGEX "^[^ ]*(6apache6thrift|3fmt[0-9]v[0-9])[^ ]* ")
list(TRANSFORM symbols REPLACE " .*" "")
list(REMOVE_DUPLICATES symbols)
set(renames "")
foreach(symbol ${symbols})
  string(REGEX REPLACE "3fmt([0-9]v[0-9])" "7vow_fmt\\1" renamed ${symbol})
  if(RENAME_THRIFT)
    string(REPLACE "6apache6thrift" "10vow_apache6thrift" renamed ${renamed})
  endif()
  string(APPEND renames "${symbol} ${renamed}\n")
endforeach()
file(WRITE ${scratch}/renames "${renames}")
execute_process(COMMAND ${OBJCOPY} --redefine-syms=renames ${LIBRARY} ${in_scratch})
file(REMOVE_RECURSE ${scratch})
