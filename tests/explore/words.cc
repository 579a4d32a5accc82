// Human-readable descriptions of steps.
#include <fmt/format.h>

#include "tests/explore/model.h"
#include "tests/explore/real_leader.h"

namespace vow::explore {

std::string name_of(std::uint8_t preparation) {
  if (preparation == shared_branch) return "b";
  const txn::Preparation one = preparation_of(preparation);
  return fmt::format("{}:{}", one.branch.view(), one.nonce.value());
}

std::string names_of(Set set) {
  std::string names;
  for (std::uint8_t one = 0; one <= shared_branch; ++one) {
    if (!has(set, one)) continue;
    if (!names.empty()) names += ' ';
    names += name_of(one);
  }
  return names.empty() ? "nothing" : names;
}

std::string Model::words(Step step) const {
  const std::string who = step.what == everything ? "" : name_of(step.what);
  const auto leader = [&](const std::string& message) {
    return fmt::format("{} reaches the leader of term {}", message, step.term);
  };
  const auto log = [&](const std::string& entry) {
    return fmt::format("{} is appended by the leader of term {}", entry, step.term);
  };
  switch (step.kind) {
    case StepKind::enlists:
      return who + " is started by an instance that enlists it";
    case StepKind::prepares:
      return who + " prepares";
    case StepKind::reads_only:
      return who + " finishes as read-only";
    case StepKind::refuses:
      return who + " refuses";
    case StepKind::crashes:
      return who + "'s participant crashes";
    case StepKind::acts_on_commit:
      return who + " receives committed and commits";
    case StepKind::acts_on_rollback:
      return who + " receives rolled_back and rolls back";
    case StepKind::acts_on_nothing:
      return who + " rolls back unilaterally";
    case StepKind::makes_durable:
      return who + "'s database syncs";
    case StepKind::vote:
      return leader("the vote of " + who);
    case StepKind::enlistment:
      return leader("the enlistment of " + who);
    case StepKind::question:
      return leader("the query of " + who + " for its outcome");
    case StepKind::confirmation:
      return leader("the confirmation of " + who);
    case StepKind::commit:
      return leader("commit of " + names_of(step.what));
    case StepKind::rollback:
      return leader("rollback");
    case StepKind::initiator_question:
      return leader("the initiator's outcome query");
    case StepKind::watcher_question:
      return leader(step.what == everything ? "a watcher's query" : "a watcher's query for " + who);
    case StepKind::follower_question:
      return fmt::format("a follower that has applied {} entries is queried for {}", step.term,
                         step.what == everything ? "the outcome" : who);
    case StepKind::other_cell_question:
      return who + " queries a node of another cluster";
    case StepKind::names:
      return "the initiator requests commit of " + names_of(step.what);
    case StepKind::deadline_passes:
      return fmt::format("the deadline passes on the clock of term {}", step.term);
    case StepKind::tick:
      return fmt::format("the leader of term {} checks deadlines", step.term);
    case StepKind::other_is_marked:
      return "other transactions take the only tombstone slot and the only open slot";
    case StepKind::other_ends:
      return "the other transactions expire";
    case StepKind::election:
      return fmt::format("a leader of term {} is elected", step.term);
    case StepKind::takes_up:
      return fmt::format("the leader of term {} resumes the decisions of earlier terms", step.term);
    case StepKind::own_entry:
      return log("the term's first entry");
    case StepKind::append_decide:
      return log("the decision on " + names_of(step.what));
    case StepKind::append_leftover_decide:
      return log("an earlier leader's decision on " + names_of(step.what));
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
