# Sanitizers add nothing to tests of the installation.
if(VOW_SANITIZED)
  return()
endif()

add_test(NAME package
  COMMAND tests/package/package_test ${PROJECT_BINARY_DIR} ${CMAKE_CXX_COMPILER}
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
set_tests_properties(package PROPERTIES LABELS slow)

# Compiles for minutes, including the whole SDK once more.
add_test(NAME package_consumers
  COMMAND tests/package/consumers_test ${PROJECT_BINARY_DIR} ${CMAKE_CXX_COMPILER}
  WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
set_tests_properties(package_consumers PROPERTIES LABELS full COST 100 TIMEOUT 1800)
