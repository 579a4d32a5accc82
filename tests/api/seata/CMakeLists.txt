# tests/server/seata tests the listener as a whole.
vow_test(seata_listener IN api
  SOURCES access_test.cc codec_test.cc participant_test.cc requests_test.cc
  DEPENDS seata seata_client test_support
  LABELS asan)
