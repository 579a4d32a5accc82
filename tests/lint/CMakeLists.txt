# Static checks, each with a test that it detects violations. Sanitizers add nothing here.
if(VOW_SANITIZED)
  return()
endif()

function(vow_lint name)
  add_test(NAME lint_${name} COMMAND ${ARGN} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
endfunction()

vow_lint(layering tools/lint/layering)
vow_lint(layering_selftest tests/lint/layering_test)
# The header check itself takes minutes, so `./dev verify` runs it.
vow_lint(headers_selftest tests/lint/headers_test ${CMAKE_CXX_COMPILER})
vow_lint(no_injected_bugs tools/lint/no_injected_bugs ${CMAKE_BINARY_DIR})
vow_lint(no_injected_bugs_selftest tests/lint/no_injected_bugs_test ${CMAKE_CXX_COMPILER})
vow_lint(documented_commands tools/lint/documented_commands)
vow_lint(documented_commands_selftest tests/lint/documented_commands_test)
vow_lint(faults tools/lint/faults)
vow_lint(faults_selftest tests/lint/faults_test)
vow_lint(error_catalog tests/lint/error_catalog_test)
vow_lint(dev tests/lint/dev_test)
vow_lint(verify tests/lint/verify_test)
set_tests_properties(lint_verify PROPERTIES LABELS slow)
