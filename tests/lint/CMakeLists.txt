# The rules that need no build of their own, and proof that each refuses what breaks it. Sanitizers add nothing here.
if(VOW_SANITIZED)
  return()
endif()

function(vow_lint name)
  add_test(NAME lint_${name} COMMAND ${ARGN} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
endfunction()

vow_lint(layering tools/lint/layering)
vow_lint(layering_refuses tests/lint/layering_test)
# The headers that users include. All of them take minutes: `.ci/run` and `./dev lint` check those.
vow_lint(headers tools/lint/headers ${CMAKE_CXX_COMPILER} participant-sdk/include)
vow_lint(headers_refuses tests/lint/headers_test ${CMAKE_CXX_COMPILER})
vow_lint(no_injected_bugs tools/lint/no_injected_bugs ${CMAKE_BINARY_DIR})
vow_lint(no_injected_bugs_refuses tests/lint/no_injected_bugs_test ${CMAKE_CXX_COMPILER})
vow_lint(readme_commands tools/lint/readme_commands)
vow_lint(readme_commands_refuses tests/lint/readme_commands_test)
vow_lint(faults tools/lint/faults)
vow_lint(faults_refuses tests/lint/faults_test)
vow_lint(dev tests/lint/dev_test)

# Compiling each header by itself takes a while, and as many processes as there are processors.
set_tests_properties(lint_headers PROPERTIES LABELS slow COST 50)
