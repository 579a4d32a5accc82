# Tests the release binary; sanitizers would add no coverage.
if(NOT VOW_SANITIZED)
  add_test(NAME docker_metrics COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/metrics_test $<TARGET_FILE:vow>
           WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
  add_test(NAME docker_growth COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/kubernetes/growth_test)
endif()
