vow_library(relay
  SOURCES completions.cc delivery_worker.cc ownership.cc postponements.cc relay.cc outbox/binding.cc outbox/mysql.cc outbox/outbox.cc outbox/postgres.cc outbox/sqlite.cc
  PRECOMPILED sdk
  DEPENDS sdk)
target_include_directories(vow_relay PRIVATE ${VOW_SQLITE_HEADER})
# An application may link it into a shared library, like the SDK.
set_target_properties(vow_relay PROPERTIES
  POSITION_INDEPENDENT_CODE ON
  CXX_VISIBILITY_PRESET hidden
  VISIBILITY_INLINES_HIDDEN ON)
