vow_library(access
  SOURCES access_table.cc grant.cc
  DEPENDS base)
