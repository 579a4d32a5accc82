# `vow` as it is built for users: sanitizers would add nothing.
if(NOT VOW_SANITIZED)
  add_test(NAME docker_figures COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/metrics_test $<TARGET_FILE:vow>
           WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
endif()
