vow_library(explorer SIMULATES
  SOURCES heal.cc invariants.cc log.cc memory.cc bug_catalog.cc possible.cc real_leader.cc scope.cc search.cc take.cc words.cc
  DEPENDS base txn
  LINKS fmt::fmt Threads::Threads)

add_executable(vow_explore main.cc)
target_link_libraries(vow_explore PRIVATE vow_explorer_injected)

vow_test(explore OPTIMIZED SOURCES invariants_test.cc memory_test.cc explore_test.cc DEPENDS explorer_injected)
vow_test(explore_injected_bugs SOURCES injected_bugs_test.cc DEPENDS explorer_injected)
