// Interpretation of benchmark results.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/databases/perf_probe.h"

namespace vow::cli {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

PerfResults good() {
  PerfResults results;
  results.machine = {4, "tsc", true, false};
  results.sync = {1000, 900, 2000, 1000};       // 1 ms each on average
  results.loopback = {10'000, 200, 400, 1000};  // likewise
  return results;
}

TEST(Latency, ComputesPercentiles) {
  std::vector<double> samples;
  for (int i = 100; i > 0; --i) samples.push_back(i);
  const Latency latency = summarize_latency(samples);
  EXPECT_EQ(latency.count, 100u);
  EXPECT_EQ(latency.p50_us, 51);
  EXPECT_EQ(latency.p99_us, 100);
  EXPECT_NEAR(latency.per_s, 1e6 / 50.5, 0.001);
  EXPECT_EQ(summarize_latency({7}).p99_us, 7);
}

TEST(Estimates, SumSyncAndRoundTrip) {
  EXPECT_THAT(estimates(good()), Contains(HasSubstr("about 500 transactions per second")));
  EXPECT_THAT(estimates(good()), Contains(HasSubstr("100 clients: up to 50000")));
}

TEST(Estimates, NameTheBottleneck) {
  EXPECT_THAT(estimates(good()), Contains(HasSubstr("Bottleneck: CPU and network")));
  PerfResults slow = good();
  slow.sync.p50_us = 4'000;
  EXPECT_THAT(estimates(slow), Contains(HasSubstr("Bottleneck: disk")));
}

TEST(Warnings, AreNoneForAGoodMachine) { EXPECT_THAT(warnings(good()), IsEmpty()); }

TEST(Warnings, ReportImplausiblyFastSync) {
  PerfResults results = good();
  results.sync.p50_us = 3;
  EXPECT_THAT(warnings(results), Contains(HasSubstr("faster than a disk")));
  results.machine.disk_is_memory = true;
  EXPECT_THAT(warnings(results), Contains(HasSubstr("is on tmpfs")));
}

TEST(Warnings, ReportSlowSyncClockAndSingleCpu) {
  PerfResults results = good();
  results.sync.p99_us = 600'000;
  EXPECT_THAT(warnings(results), Contains(HasSubstr("raft.election_ticks")));
  results = good();
  results.machine.clock_is_synchronized = false;
  EXPECT_THAT(warnings(results), Contains(HasSubstr("NTP")));
  results = good();
  results.machine.cores = 1;
  EXPECT_THAT(warnings(results), Contains(HasSubstr("one CPU")));
}

}  // namespace
}  // namespace vow::cli
