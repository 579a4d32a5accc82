vow_library(explorer SIMULATES
  SOURCES liveness.cc invariants.cc log.cc leader_cache.cc bug_catalog.cc enabled_steps.cc real_leader.cc scope.cc search.cc transitions.cc describe.cc
    registered/search.cc registered/world.cc
  DEPENDS base machine txn
  LINKS fmt::fmt Threads::Threads)

add_executable(vow_explore main.cc)
target_link_libraries(vow_explore PRIVATE vow_explorer_injected)

vow_test_executable(explore OPTIMIZED)
vow_test(explore IN explore SOURCES invariants_test.cc leader_cache_test.cc explore_test.cc registered/explore_test.cc
  DEPENDS explorer_injected)
vow_test(explore_injected_bugs IN explore SOURCES injected_bugs_test.cc DEPENDS explorer_injected)

get_directory_property(tests TESTS)
set_property(TEST ${tests} APPEND PROPERTY LABELS simulation)
