// Quick whole-run tests: fixed seeds, regression seeds, and determinism.
#include <fstream>
#include <set>
#include <sstream>

#include <gmock/gmock.h>

#include "common/base/check.h"
#include "tests/sim/report.h"
#include "tests/sim/runner.h"

namespace vow::sim {
namespace {

Report run_all(const std::vector<Job>& jobs) {
  Report report;
  run_jobs(jobs, {.processes = 2}, [&](const RunResult& result, const Restrictions&) {
    EXPECT_FALSE(result.failed) << "seed " << result.seed << ": " << result.check << ": " << result.details;
    report.add(result);
    return true;
  });
  return report;
}

TEST(SimSmoke, FixedSeedsPassAndDoWork) {
  std::vector<Job> jobs;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) jobs.push_back({seed, {}});
  const Counters counters = run_all(jobs).counters();
  EXPECT_GE(counters.virtual_us, second * 60 * 60);
  EXPECT_GE(counters.operations, 20 * 300u);
  EXPECT_GE(counters.transactions, 20 * 100u);
  EXPECT_GE(counters.transactions_committed, 20 * 20u);
  EXPECT_GE(counters.transactions_rolled_back, 20 * 20u);
  EXPECT_GE(counters.crashes, 60 * 3u);
  EXPECT_GE(counters.snapshot_installs, 30u);
  EXPECT_GE(counters.membership_changes, 20u);
}

TEST(SimSmoke, RegressionSeedsPass) {
  std::ifstream file("tests/sim/regressions.txt");
  ASSERT_TRUE(file.is_open());
  std::vector<Job> jobs;
  for (std::string line; std::getline(file, line);) {
    std::istringstream fields(line.substr(0, line.find('#')));
    if (std::uint64_t seed = 0; fields >> seed) jobs.push_back({seed, {}});
  }
  ASSERT_FALSE(jobs.empty());
  EXPECT_EQ(run_all(jobs).seeds(), jobs.size());
}

TEST(SimSmoke, SeedFailsOnTimeLimit) {
  constexpr std::chrono::milliseconds limit(1);
  for (const auto& options : {RunnerOptions{.seed_limit = limit}, RunnerOptions{.wall_clock_limit = limit}}) {
    std::string check;
    run_jobs({{240633429756979, {}}}, options, [&](const RunResult& result, const Restrictions&) {
      check = result.check;
      return true;
    });
    EXPECT_EQ(check, "a run terminates");
  }
}

TEST(SimSmoke, SameSeedGivesSameTrace) {
  make_checks_throw();
  std::set<std::uint64_t> hashes;
  for (const std::uint64_t variant : {0, 1, 2, 3}) {
    Restrictions restrictions;
    restrictions.sqlite = variant % 2 == 1;
    restrictions.kind = variant < 2 ? ScenarioKind::registers : ScenarioKind::coordinator;
    for (std::uint64_t seed = 100; seed < 104; ++seed) {
      const RunResult first = run_seed(seed, restrictions), repeated = run_seed(seed, restrictions);
      EXPECT_EQ(first.trace_hash, repeated.trace_hash) << "seed " << seed << to_string(restrictions);
      EXPECT_EQ(first.counters.events, repeated.counters.events);
      hashes.insert(first.trace_hash);
    }
  }
  EXPECT_EQ(hashes.size(), 16u) << "different runs have different traces";
}

}  // namespace
}  // namespace vow::sim
