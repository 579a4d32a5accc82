add_subdirectory(base)
add_subdirectory(types)
add_subdirectory(tls)
add_subdirectory(net)
add_subdirectory(rpc)

if(VOW_BUILD_COORDINATOR)
  add_subdirectory(json)
endif()
