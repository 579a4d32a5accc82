vow_library(types
  SOURCES prepared_name.cc verdict.cc xid.cc
  DEPENDS base)
