// Tests the scripts themselves: each injected bug must change the trace of the script that covers it.

#include <gtest/gtest.h>

#include "common/base/bug_injection.h"
#include "tests/raft/script.h"
#include "tests/support/read_file.h"

namespace vow::raft {
namespace {

struct BugCase {
  const char* bug;
  const char* script;
};

void PrintTo(const BugCase& bug_case, std::ostream* out) {
  *out << bug_case.bug << " in " << bug_case.script;
}

class InjectedScriptBug : public testing::TestWithParam<BugCase> {};

TEST_P(InjectedScriptBug, IsDetected) {
  const std::string expected = read_file(std::string("tests/raft/scripts/") + GetParam().script + ".txt");
  ASSERT_EQ(run_script(expected), expected) << "the script must pass without the bug";
  bugs::active = GetParam().bug;
  const std::string actual = run_script(expected);
  bugs::active = nullptr;
  EXPECT_NE(actual, expected);
}

INSTANTIATE_TEST_SUITE_P(
    Raft, InjectedScriptBug,
    testing::Values(BugCase{"acknowledged_before_fsync", "ack_waits_for_disk"},
                    BugCase{"append_always_truncates", "stale_append_does_not_truncate"},
                    BugCase{"change_before_own_entry", "membership_change_waits_for_first_commit"},
                    BugCase{"commit_by_counting", "earlier_terms_are_not_counted"},
                    BugCase{"conflict_check_skipped", "conflicting_entries_are_replaced"},
                    BugCase{"heartbeat_commits_unmatched", "heartbeat_commits_only_acknowledged_entries"},
                    BugCase{"leader_ignores_hung_disk", "stalled_leader_transfers_leadership"},
                    BugCase{"joint_step_skipped", "joint_consensus"},
                    BugCase{"leader_counts_unsynced", "leader_counts_only_durable_entries"},
                    BugCase{"learner_counts_in_quorum", "learners_do_not_count"},
                    BugCase{"outgoing_voters_ignored", "joint_consensus"},
                    BugCase{"previous_entry_not_compared", "previous_entry_must_match"},
                    BugCase{"read_before_own_term", "read_waits_for_first_commit"},
                    BugCase{"read_confirmed_by_older_round", "read_needs_new_round"},
                    BugCase{"read_without_confirming", "reads_are_confirmed_by_quorum"},
                    BugCase{"snapshot_loses_configuration", "snapshot_carries_configuration"},
                    BugCase{"stale_votes_counted", "stale_vote_is_ignored"},
                    BugCase{"term_taken_from_pre_vote", "pre_vote_keeps_term"},
                    BugCase{"truncation_ignores_pending_writes", "truncation_with_pending_writes"},
                    BugCase{"vote_for_shorter_log", "shorter_log_loses_election"},
                    BugCase{"vote_not_persisted", "vote_survives_crash"},
                    BugCase{"votes_twice_in_a_term", "one_vote_per_term"}),
    [](const auto& param_info) { return std::string(param_info.param.bug); });

}  // namespace
}  // namespace vow::raft
