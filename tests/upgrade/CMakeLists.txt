# These tests run whole processes, so they are not built with sanitizers.
if(VOW_SANITIZED)
  return()
endif()

# The mangled names of node::Node::submit() and machine::decode(). The link fails if a signature changes.
set(submit _ZN3vow4node4Node6submitENS_7PayloadESt8functionIFvRKNS0_13CommandResultEEE)
set(decode _ZN3vow7machine6decodeESt17basic_string_viewIcSt11char_traitsIcEE)
vow_test_program(vow_next SOURCES next_release.cc ${PROJECT_SOURCE_DIR}/cli/main.cc
  PRECOMPILED services
  DEPENDS cli server)
target_compile_definitions(vow_next PRIVATE VOW_SUBMIT="${submit}" VOW_DECODE="${decode}")
target_link_options(vow_next PRIVATE LINKER:--wrap=${submit} LINKER:--wrap=${decode})

vow_test(upgrade IN process
  SOURCES upgrade_test.cc
  DEPENDS demo_processes server sdk_sqlite
  RUNS VOW_BINARY=vow VOW_NEXT_BINARY=vow_next
  LABELS slow)

add_test(NAME release_fixtures COMMAND tests/upgrade/fixtures.py check $<TARGET_FILE:vow>
         WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
