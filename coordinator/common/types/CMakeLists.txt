vow_library(types
  SOURCES verdict.cc xid.cc
  DEPENDS base)
