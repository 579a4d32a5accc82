# Sanitizers add nothing to how the SDK is installed.
if(VOW_SANITIZED)
  return()
endif()

add_test(NAME package
  COMMAND tests/package/package_test ${PROJECT_BINARY_DIR} ${CMAKE_CXX_COMPILER}
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
set_tests_properties(package PROPERTIES LABELS slow COST 100) # it begins first, and compiles while other tests wait
