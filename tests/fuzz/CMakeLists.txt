# Like test programs, the targets are not optimized.
vow_library(fuzz_targets
  SOURCES call_targets.cc peer_targets.cc sample_calls.cc state_targets.cc stream_targets.cc text_targets.cc
  PRECOMPILED gtest services
  DEPENDS config discovery history http json seata seata_client sdk test_support
  LINKS GTest::gtest)
if(VOW_OPTIMIZED)
  target_compile_options(vow_fuzz_targets PRIVATE -O0)
endif()

vow_test(fuzz_replay IN api SOURCES replay_test.cc DEPENDS fuzz_targets LABELS asan)

if(VOW_FUZZ)
  vow_test_program(fuzzer SOURCES main.cc DEPENDS fuzz_targets)
  target_link_options(fuzzer PRIVATE -fsanitize=fuzzer)
endif()
