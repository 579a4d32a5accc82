vow_library(history
  SOURCES entries.cc files.cc history_store.cc search.cc
  PRECOMPILED services
  DEPENDS service machine storage
  LINKS vow_thrift_client)
