vow_test(delivery OPTIMIZED
  SOURCES
    backoff_test.cc balancing_test.cc delivery_bounds_test.cc delivery_choice_test.cc delivery_failure_test.cc
    delivery_model_test.cc delivery_test.cc delivery_world.cc
  DEPENDS delivery)

vow_test(delivery_planted
  SOURCES delivery_planted_test.cc delivery_world.cc
  DEPENDS delivery_planted)

vow_test(coordinator
  SOURCES
    deadlocks_test.cc recent_transactions_test.cc leader_test.cc limits_test.cc node_coordinator_test.cc records_test.cc replica_test.cc saga_driver_test.cc
    saga_programs_test.cc showing_test.cc status_test.cc time_test.cc waiters_test.cc
  DEPENDS dispatch test_support
  LABELS asan)
