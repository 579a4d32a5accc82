# The parser of propagation headers is compiled here, which saves instrumenting the whole SDK. Like test programs, the
# targets are not optimized.
vow_library(fuzz_targets
  SOURCES call_targets.cc peer_targets.cc sample_calls.cc state_targets.cc stream_targets.cc text_targets.cc
    ${PROJECT_SOURCE_DIR}/participant-sdk/cpp/propagation/context.cc
  DEPENDS config discovery history http seata seata_client test_support
  LINKS GTest::gtest)
target_include_directories(vow_fuzz_targets PRIVATE ${PROJECT_SOURCE_DIR}/participant-sdk/cpp/include)
target_compile_options(vow_fuzz_targets PRIVATE -O0)

vow_test(fuzz_replay SOURCES replay_test.cc DEPENDS fuzz_targets LABELS asan)

if(VOW_FUZZ)
  vow_test_program(fuzzer SOURCES main.cc DEPENDS fuzz_targets)
  target_link_options(fuzzer PRIVATE -fsanitize=fuzzer)
endif()
