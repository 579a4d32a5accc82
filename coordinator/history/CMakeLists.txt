vow_library(history
  SOURCES entries.cc files.cc history_store.cc search.cc
  DEPENDS service machine storage
  LINKS vow_thrift_client)
