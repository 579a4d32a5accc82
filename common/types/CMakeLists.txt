vow_library(types
  SOURCES prepared_name.cc verdict.cc verdict_errors.cc xid.cc
  DEPENDS base)
