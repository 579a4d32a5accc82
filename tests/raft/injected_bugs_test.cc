// Tests the scripts themselves: each injected bug must change the trace of the script that covers it.
#include <filesystem>
#include <fstream>
#include <sstream>

#include <gtest/gtest.h>

#include "coordinator/common/base/bug_injection.h"
#include "tests/raft/script.h"

namespace vow::raft {
namespace {

struct Planted {
  const char* bug;
  const char* script;
};

void PrintTo(const Planted& planted, std::ostream* out) { *out << planted.bug << " in " << planted.script; }

class PlantedScript : public testing::TestWithParam<Planted> {};

std::string read(const std::string& name) {
  std::stringstream text;
  text << std::ifstream(std::filesystem::path("tests/raft/scripts") / (name + ".txt")).rdbuf();
  return text.str();
}

TEST_P(PlantedScript, IsDetected) {
  const std::string written = read(GetParam().script);
  ASSERT_EQ(run_script(written), written) << "the script must pass without the bug";
  bugs::active = GetParam().bug;
  const std::string happened = run_script(written);
  bugs::active = nullptr;
  EXPECT_NE(happened, written);
}

INSTANTIATE_TEST_SUITE_P(
    Raft, PlantedScript,
    testing::Values(Planted{"acknowledged_before_fsync", "ack_waits_for_disk"},
                    Planted{"append_always_truncates", "stale_append_does_not_truncate"},
                    Planted{"change_before_own_entry", "membership_change_waits_for_first_commit"},
                    Planted{"commit_by_counting", "earlier_terms_are_not_counted"},
                    Planted{"conflict_check_skipped", "conflicting_entries_are_replaced"},
                    Planted{"heartbeat_commits_unseen", "heartbeat_commits_only_acknowledged_entries"},
                    Planted{"hung_disk_leads", "stalled_leader_transfers_leadership"},
                    Planted{"joint_step_skipped", "joint_consensus"},
                    Planted{"leader_counts_unsynced", "leader_counts_only_durable_entries"},
                    Planted{"learner_counts_in_quorum", "learners_do_not_count"},
                    Planted{"old_majority_forgotten", "joint_consensus"},
                    Planted{"previous_entry_not_compared", "previous_entry_must_match"},
                    Planted{"read_before_own_term", "read_waits_for_first_commit"},
                    Planted{"read_confirmed_by_older_round", "read_needs_new_round"},
                    Planted{"read_without_confirming", "reads_are_confirmed_by_quorum"},
                    Planted{"snapshot_loses_configuration", "snapshot_carries_configuration"},
                    Planted{"stale_votes_counted", "stale_vote_is_ignored"},
                    Planted{"term_taken_from_pre_vote", "pre_vote_keeps_term"},
                    Planted{"truncation_forgets_writes", "truncation_with_pending_writes"},
                    Planted{"vote_for_shorter_log", "shorter_log_loses_election"},
                    Planted{"vote_not_persisted", "vote_survives_crash"},
                    Planted{"votes_twice_in_a_term", "one_vote_per_term"}),
    [](const auto& each) { return std::string(each.param.bug); });

}  // namespace
}  // namespace vow::raft
