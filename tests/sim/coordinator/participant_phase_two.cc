// Phase two: finishing a branch by command or by querying its outcome.
#include <fmt/format.h>

#include "coordinator/common/base/bug_injection.h"
#include "tests/sim/coordinator/participant.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

using txn::Action;
using txn::Verdict;

void Participant::commanded(const services::Command& command) {
  world_.trace.line("{} receives {} {}", name(), txn::name(command.action), brief(key_of(command)));
  world_.happened(manners_.policy);
  if (command.attempt > 1) world_.happened(Rare::command_repeated);
  const bool is_step = is_of_saga(command.action);
  const std::string served = command.resource.substr(0, command.resource.find('/'));
  if (served != database_.resource() || is_step != (served != command.resource)) {
    throw Violation("a participant receives commands only for its own resources",
                    fmt::format("{} received {} {} for {}", name(), txn::name(command.action),
                                brief(key_of(command)), command.resource));
  }
  if (!behaves_ && random_.chance(manners_.fail_command)) {
    world_.happened(Rare::command_failed);
    return tell(command, false, random_.chance(0.3));
  }
  if (!behaves_ && random_.chance(0.02)) return;
  is_step ? carry_out_step(command) : carry_out(command);
}

void Participant::carry_out(const services::Command& command) {
  if (command.action == Action::prepare) return prepare_on_command(command);
  BranchKey key = key_of(command);
  // An enlisted branch may have prepared without the coordinator's knowledge.
  const BranchKey* unvoted = database_.find_branch(key.xid, key.preparation.branch);
  if (key.preparation.nonce.is_zero() && unvoted != nullptr) key = *unvoted;
  if (database_.is_stuck(key)) {
    world_.happened(Rare::branch_stuck);
    return tell(command, false);
  }
  let_go(key);
  const auto done = mine([this, command] { tell(command, true); });
  const bool commits = command.action == Action::commit;
  const bool found = commits ? database_.commit(key, done) : database_.roll_back(key, done);
  if (found && VOW_INJECTED_BUG(acknowledges_before_durable)) return tell(command, true);
  if (found) return;
  // A missing row means that the commit was already done and vacuumed, or that there is nothing to roll back.
  if (commits) world_.happened(Rare::commit_found_nothing);
  tell(command, true);
}

void Participant::prepare_on_command(const services::Command& command) {
  const Attempt attempt = attempt_at(command.xid, command.key.preparation().branch);
  if (Held* held = find(attempt); held != nullptr && held->enlistment != 0) {
    world_.happened(Rare::prepared_on_command);
    held->told_to_prepare = command;
    const bool works = held->stage == Stage::enlisting || held->stage == Stage::enlisted;
    if (works && held->epoch != database_.epoch()) return drop(attempt, false);
    if (works) prepare(attempt);
    return;
  }
  const BranchKey* row = database_.find_branch(command.xid, command.key.preparation().branch);
  if (row == nullptr || database_.find(*row)->enlistment == 0) return tell(command, false, true);
  recover(*row, command);
}

void Participant::tell(const services::Command& command, bool done, bool elsewhere) {
  report({{.xid = command.xid,
           .key = command.key,
           .action = command.action,
           .done = done,
           .error = done ? "" : "it did not work",
           .elsewhere = elsewhere}});
}

// Periodically resolves the branches that any instance prepared some time ago.
void Participant::doubt() {
  after(around(random_, manners_.in_doubt), [this] {
    end_what_is_over();
    enlist_again();
    for (const BranchKey& key : database_.prepared()) {
      if (world_.clock.now() < database_.find(key)->since + manners_.in_doubt) continue;
      if (!vote_once_more(key)) ask_about(key);
    }
    doubt();
  });
}

// Randomly repeats the vote, whose response also carries the outcome. Returns true if it did.
bool Participant::vote_once_more(const BranchKey& key) {
  const Attempt attempt = attempt_at(key.xid, key.preparation.branch);
  Held* held = find(attempt);
  const bool has_voted =
      held != nullptr && held->stage == Stage::voted && held->nonce == key.preparation.nonce;
  if (!has_voted || !random_.chance(0.4)) return false;
  held->stage = Stage::voting;
  vote_until_answered(attempt);
  return true;
}

void Participant::ask_about(const BranchKey& key) {
  if (database_.is_stuck(key) || !asking_.insert(key).second) return;
  world_.happened(Rare::asked_in_doubt);
  ask_outcome(somebody(), key.xid, key.preparation, txn::Asker::involved,
              [this, key](const std::optional<txn::Answer>& answer) {
                asking_.erase(key);
                outcome_known(key, answer);
              });
}

void Participant::outcome_known(const BranchKey& key, const std::optional<txn::Answer>& answer) {
  if (misread(key, answer) || !answer) return;
  switch (answer->verdict) {
    case Verdict::committed:
      world_.happened(Rare::doubt_committed);
      return finish(key, true);
    case Verdict::rolled_back:
      world_.happened(Rare::doubt_rolled_back);
      return finish(key, false);
    case Verdict::forgotten:
      // The decision was compacted. If it had listed this preparation, it would still be unfinished.
      world_.happened(Rare::doubt_forgotten);
      return finish(key, false);
    default:
      return;
  }
}

void Participant::finish(const BranchKey& key, bool committed) {
  const Row* row = database_.find(key);
  if (row == nullptr || row->standing != Standing::prepared || database_.is_stuck(key)) return;
  let_go(key);
  (void)(committed ? database_.commit(key, {}) : database_.roll_back(key, {}));
}

void Participant::let_go(const BranchKey& key) {
  const Attempt attempt = attempt_at(key.xid, key.preparation.branch);
  const Held* held = find(attempt);
  if (held == nullptr) return;
  const bool is_it = held->nonce == key.preparation.nonce;
  if (is_it) drop(attempt, held->stage == Stage::voted);
}

}  // namespace vow::sim::coordinator
