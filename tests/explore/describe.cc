// Human-readable descriptions of steps.
#include <fmt/format.h>

#include "tests/explore/model.h"
#include "tests/explore/real_leader.h"

namespace vow::explore {

std::string name_of(std::uint8_t preparation) {
  if (preparation == shared_branch) return "b";
  const txn::Preparation p = preparation_of(preparation);
  return fmt::format("{}:{}", p.branch.view(), p.nonce.value());
}

std::string names_of(Set set) {
  std::string names;
  for (std::uint8_t p = 0; p <= shared_branch; ++p) {
    if (!has(set, p)) continue;
    if (!names.empty()) names += ' ';
    names += name_of(p);
  }
  return names.empty() ? "nothing" : names;
}

// NOLINTNEXTLINE(readability-function-size): one case for each kind of step
std::string Model::describe(Step step) const {
  const std::string subject = step.operand == whole_transaction ? "" : name_of(step.operand);
  const auto leader = [&](const std::string& message) {
    return fmt::format("{} reaches the leader of term {}", message, step.term);
  };
  const auto log = [&](const std::string& entry) {
    return fmt::format("{} is appended by the leader of term {}", entry, step.term);
  };
  switch (step.kind) {
    case StepKind::enlist:
      return subject + " is started by an instance that enlists it";
    case StepKind::prepare:
      return subject + " prepares";
    case StepKind::read_only:
      return subject + " finishes as read-only";
    case StepKind::refuse:
      return subject + " refuses";
    case StepKind::respond:
      return subject + " responds before it prepares";
    case StepKind::withdraw:
      return subject + "'s request fails";
    case StepKind::crash:
      return subject + "'s participant crashes";
    case StepKind::commit_branch:
      return subject + " receives committed and commits";
    case StepKind::rollback_branch:
      return subject + " receives rolled_back and rolls back";
    case StepKind::unilateral_rollback:
      return subject + " rolls back unilaterally";
    case StepKind::sync:
      return subject + "'s database syncs";
    case StepKind::vote:
      return leader("the vote of " + subject);
    case StepKind::enlistment:
      return leader("the enlistment of " + subject);
    case StepKind::query:
      return leader("the query of " + subject + " for its outcome");
    case StepKind::confirmation:
      return leader("the confirmation of " + subject);
    case StepKind::commit:
      return leader("commit of " + names_of(step.operand));
    case StepKind::rollback:
      return leader("rollback");
    case StepKind::initiator_query:
      return leader("the initiator's outcome query");
    case StepKind::watcher_query:
      return leader(step.operand == whole_transaction ? "a watcher's query"
                                                      : "a watcher's query for " + subject);
    case StepKind::follower_query:
      return fmt::format("a follower that has applied {} entries is queried for {}", step.term,
                         step.operand == whole_transaction ? "the outcome" : subject);
    case StepKind::foreign_cluster_query:
      return subject + " queries a node of another cluster";
    case StepKind::request_commit:
      return "the initiator requests commit of " + names_of(step.operand);
    case StepKind::deadline_passes:
      return fmt::format("the deadline passes on the clock of term {}", step.term);
    case StepKind::tick:
      return fmt::format("the leader of term {} checks deadlines", step.term);
    case StepKind::fill_tables:
      return "other transactions take the only tombstone slot and the only open slot";
    case StepKind::free_tables:
      return "the other transactions expire";
    case StepKind::session_ends:
      return "the session that has enlisted b ends";
    case StepKind::election:
      return fmt::format("a leader of term {} is elected", step.term);
    case StepKind::resume:
      return fmt::format("the leader of term {} resumes the decisions of earlier terms", step.term);
    case StepKind::own_entry:
      return log("the term's first entry");
    case StepKind::append_decide:
      return log("the decision on " + names_of(step.operand));
    case StepKind::append_leftover_decide:
      return log("an earlier leader's decision on " + names_of(step.operand));
    case StepKind::append_finish:
      return log("a Finish record");
    case StepKind::append_advance:
      return log("an Advance record past the grace period");
    case StepKind::append_horizon:
      return log("an Advance record with a horizon past the deadline");
    case StepKind::apply:
      return fmt::format("the leader of term {} applies an entry", step.term);
  }
  return "?";
}

}  // namespace vow::explore
