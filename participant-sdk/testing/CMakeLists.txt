# A coordinator in the program of a test, with its log in memory, and faults on purpose.
vow_library(sdk_testing
  SOURCES timers.cc cluster.cc coordinator.cc faults.cc delayed_calls.cc process.cc quiescence.cc virtual_clock.cc faulty_channel.cc
  DEPENDS sdk service node thrift_api storage)
