# The words alone, for those who need nothing else.
vow_library(dispatch_words
  SOURCES requests.cc
  DEPENDS machine node
  LINKS vow_thrift_client)

# How instructions reach participants: pure, and used by the simulator too.
vow_library(delivery
  SOURCES backoff.cc balancing.cc delivery.cc delivery_sessions.cc delivery_show.cc delivery_turn.cc undelivered.cc
  DEPENDS txn
  LINKS vow_thrift_client)

# A node's coordinator: what leads, follows, answers and shows.
vow_library(dispatch
  SOURCES
    coordinator_loop.cc deadlocks.cc recent_transactions.cc leader.cc limits.cc lock_calls.cc lock_manager.cc
    looking.cc node_coordinator.cc operators.cc replica.cc
    saga_driver.cc saga_programs.cc saga_showing.cc showing.cc step_caller.cc transactions.cc transactions_turn.cc waiters.cc
    findings.cc hot_rows.cc last_hour.cc monitor.cc
  DEPENDS delivery dispatch_words machine node)
