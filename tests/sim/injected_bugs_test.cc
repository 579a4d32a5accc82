// Checks that each injected bug is detected within a few hundred seeds, and that no checker fires without
// one.
#include <algorithm>
#include <map>
#include <ostream>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "common/base/bug_injection.h"
#include "tests/sim/bug_catalog.h"
#include "tests/sim/runner.h"

namespace vow::sim {

void PrintTo(const InjectedBug& bug, std::ostream* out) { *out << bug.name; }

namespace {

// The rarest bugs need a few hundred seeds, and every change to the schedules changes which ones.
constexpr std::uint64_t max_seeds = 1'500;
constexpr RunnerOptions runner{.processes = 2};

std::vector<Job> seeds(std::uint64_t first, std::uint64_t count) {
  std::vector<Job> jobs;
  for (std::uint64_t i = 0; i < count; ++i) jobs.push_back({first + i, Restrictions()});
  return jobs;
}

bool can_reach(const InjectedBug& bug, const Options& options) {
  if (bug.detector == InjectedBug::Detector::holds) return options.has_hold_workload;
  if (bug.detector == InjectedBug::Detector::identities) return options.has_identity_workload;
  return bug.detector != InjectedBug::Detector::lost_backups || options.loses_backups;
}

// Returns max_seeds jobs that can reach the bug, in the order of their seeds.
std::vector<Job> jobs_for(const InjectedBug& bug, std::uint64_t first) {
  Restrictions restrictions;
  restrictions.kind = bug.scenario();

  std::vector<Job> jobs;
  for (std::uint64_t seed = first; jobs.size() < max_seeds; ++seed) {
    if (can_reach(bug, draw_options(seed, restrictions))) jobs.push_back({seed, restrictions});
  }
  return jobs;
}

// Returns the bugs that the simulator must detect.
std::vector<InjectedBug> simulator_bugs() {
  std::vector<InjectedBug> selected(injected_bugs().begin(), injected_bugs().end());
  std::erase_if(selected,
                [](const InjectedBug& bug) { return bug.detector == InjectedBug::Detector::other_tests; });
  return selected;
}

std::uint64_t first_seed_for(const InjectedBug& bug) {
  return bug.detector == InjectedBug::Detector::lost_backups ? first_seed_without_backups : 1'000'000;
}

// Returns the offset of the seed that last detected a rarely triggered bug. The search starts there and wraps
// around, so a stale offset only costs time; the test then prints a better one.
std::uint64_t seed_offset(std::string_view bug) {
  static const std::map<std::string_view, std::uint64_t> caught_by{
      {"saga_timeout_overrides_signal", 105},
      {"saga_run_not_reassigned", 129},
      {"saga_aborts_unseen_steps", 130},
      {"rolls_back_on_changed_vote", 17},
      {"restore_presumes_abort", 56},
      {"empty_restore_presumes_abort", 32},
      {"reconcile_rolls_back_open", 16},
      {"finished_before_resumed", 21},
      {"aborts_deciding_by_rollback", 19},
      {"admits_beyond_state_quota", 56},
      {"change_before_own_entry", 40},
      {"checksum_ignored", 143},
      {"commit_ignores_deadline", 63},
      {"drops_tombstones_early", 148},
      {"ended_session_commits", 929},
      {"failed_fsync_retried", 96},
      {"high_term_never_approached", 48},
      {"joint_step_skipped", 38},
      {"lease_renewed_without_majority", 18},
      {"transaction_lock_expires_with_lease", 184},
      {"lock_query_not_linearizable", 211},
      {"lock_revoked_immediately", 72},
      {"missing_commits_ignored", 64},
      {"previous_entry_not_compared", 75},
      {"restore_applies_log_tail", 406},
      {"restore_resumes_sagas", 34},
      {"rolls_back_on_overloaded", 717},
      {"truncation_ignores_pending_writes", 177},
      {"unnamed_branch_rolls_back", 333},
      {"lock_granted_after_release", 39},
      {"shared_lock_skips_queue", 19},
      {"read_confirmed_by_older_round", 89},
      {"saga_closes_unseen_steps", 32},
      {"stale_votes_counted", 43},
      {"placement_before_own_entry", 253},
      {"other_cluster_serves_locks_and_keys", 13},
      {"hold_before_resumed", 687},
      {"hold_released_without_majority", 137},
      {"completion_before_resumed", 37},
      {"unserved_before_outcome", 105},
      {"new_leader_shortens_lease", 15},
      {"unproven_position_raises", 121},
      {"signal_accepted_before_apply", 57},
      {"report_timeout_ignored", 30},
      {"expiry_needs_no_scan", 113},
      {"saga_skipped_step_compensated", 18},
      {"late_vote_enlists_after_commit", 137},
      {"late_refusal_ignored", 17},
      {"unlisted_late_vote_ignored", 110},
      {"lost_late_vote_awaited", 392},
      {"copy_replaces_late_vote", 92},
      {"lock_released_at_decision", 34},
  };
  return caught_by.contains(bug) ? caught_by.at(bug) : 0;
}

class InjectedBugTest : public ::testing::TestWithParam<InjectedBug> {
 protected:
  ~InjectedBugTest() override { bugs::active = nullptr; }
};

TEST_P(InjectedBugTest, IsDetected) {
  bugs::active = GetParam().name;
  std::uint64_t tried = 0;
  bool caught = false;
  const std::uint64_t first = first_seed_for(GetParam());
  std::vector<Job> jobs = jobs_for(GetParam(), first);
  const std::uint64_t start = first + seed_offset(GetParam().name);
  std::rotate(jobs.begin(), std::ranges::lower_bound(jobs, start, {}, &Job::seed), jobs.end());
  run_jobs(jobs, runner, [&](const RunResult& result, const Restrictions&) {
    ++tried;
    caught = caught || result.failed;
    if (caught && tried > 15)
      fmt::print("detected late; seed_offset() should return {}\n", result.seed - first);
    return !caught;
  });
  EXPECT_TRUE(caught) << "not detected within " << tried << " seeds: " << GetParam().description;
}

INSTANTIATE_TEST_SUITE_P(Catalog, InjectedBugTest, ::testing::ValuesIn(simulator_bugs()),
                         [](const auto& param_info) { return std::string(param_info.param.name); });

TEST(InjectedBugs, NoViolationWhenDisabled) {
  run_jobs(seeds(2'000'000, 60), runner, [&](const RunResult& result, const Restrictions&) {
    EXPECT_FALSE(result.failed) << "seed " << result.seed << ": " << result.check << ": " << result.details;
    return true;
  });
}

}  // namespace
}  // namespace vow::sim
