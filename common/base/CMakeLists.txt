pkg_check_modules(VOW_XXHASH REQUIRED IMPORTED_TARGET libxxhash)

vow_library(base
  SOURCES backoff.cc check.cc checksum.cc endpoint.cc bug_injection.cc random.cc strings.cc units.cc
  LINKS fmt::fmt PkgConfig::VOW_XXHASH)
