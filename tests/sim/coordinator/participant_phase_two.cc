// Phase two: finishing a branch by command or by querying its outcome.
#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "tests/sim/coordinator/participant.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

using txn::Action;
using txn::Verdict;

void Participant::on_command(const services::Command& command) {
  world_.trace.line("{} receives {} {}", name(), txn::name(command.action), brief(key_of(command)));
  if (is_agent()) check_agent_command(command);
  world_.record_event(behavior_.policy);
  if (command.attempt > 1) world_.record_event(Rare::command_repeated);
  const bool is_step =
      command.action == txn::Action::execute_step || command.action == txn::Action::compensate_step;
  const std::string served = command.resource.substr(0, command.resource.find('/'));
  if (served != database_.resource() || is_step != (served != command.resource)) {
    throw Violation("a participant receives commands only for its own resources",
                    fmt::format("{} received {} {} for {}", name(), txn::name(command.action),
                                brief(key_of(command)), command.resource));
  }
  if (!faults_disabled_ && random_.chance(behavior_.fail_command)) {
    world_.record_event(Rare::command_failed);
    return report_result(command, false, random_.chance(0.3));
  }
  if (!faults_disabled_ && random_.chance(0.02)) return;
  is_step ? execute_step(command) : execute(command);
}

void Participant::execute(const services::Command& command) {
  if (command.action == Action::prepare) return prepare_on_command(command);
  BranchKey key = key_of(command);
  // A shared branch may have prepared without the coordinator's knowledge.
  const BranchKey* unvoted = database_.find_branch(key.xid, key.preparation.branch);
  if (key.preparation.nonce.is_zero() && unvoted != nullptr) key = *unvoted;
  if (database_.is_stuck(key)) {
    world_.record_event(Rare::branch_stuck);
    return report_result(command, false);
  }
  release(key);
  const auto done = guard([this, command] { report_result(command, true); });
  const bool commits = command.action == Action::commit;
  const bool found = commits ? database_.commit(key, done) : database_.roll_back(key, done);
  if (found && VOW_INJECTED_BUG(acknowledges_before_durable)) return report_result(command, true);
  if (found) return;
  // A missing row means that the commit was already done and vacuumed, or that there is nothing to roll back.
  if (commits) world_.record_event(Rare::commit_after_vacuum);
  report_result(command, true);
}

void Participant::prepare_on_command(const services::Command& command) {
  const Attempt attempt = find_attempt(command.xid, command.key.preparation().branch);
  if (Branch* branch_state = find(attempt); branch_state != nullptr && branch_state->enlistment != 0) {
    world_.record_event(Rare::prepared_on_command);
    branch_state->prepare_command = command;
    const bool is_active = branch_state->stage == Stage::enlisting || branch_state->stage == Stage::enlisted;
    if (is_active && branch_state->epoch != database_.epoch()) return drop(attempt, false);
    if (is_active) prepare(attempt);
    return;
  }
  if (is_stateless()) return report_result(command, false);

  const BranchKey* row = database_.find_branch(command.xid, command.key.preparation().branch);
  if (row == nullptr || database_.find(*row)->enlistment == 0) return report_result(command, false, true);
  recover(*row, command);
}

void Participant::report_result(const services::Command& command, bool done, bool reassign) {
  report({{.xid = command.xid,
           .key = command.key,
           .action = command.action,
           .completed = done,
           .error = done ? "" : "it did not work",
           .reassign = reassign}});
}

// Randomly repeats the vote, whose response also carries the outcome.
void Participant::maybe_repeat_vote(const BranchKey& key) {
  const Attempt attempt = find_attempt(key.xid, key.preparation.branch);
  Branch* branch_state = find(attempt);
  const bool has_voted = branch_state != nullptr && branch_state->stage == Stage::voted &&
                         branch_state->nonce == key.preparation.nonce;
  if (!has_voted || !random_.chance(0.4)) return;
  branch_state->stage = Stage::voting;
  vote_with_retry(attempt);
}

void Participant::resolve(const BranchKey& key) {
  if (database_.is_stuck(key) || !resolving_.insert(key).second) return;
  world_.record_event(Rare::in_doubt_queried);
  query_outcome(pick_target(), key.xid, key.preparation, txn::CallerRole::involved,
                [this, key](const std::optional<txn::Response>& response) {
                  resolving_.erase(key);
                  handle_outcome(key, response);
                });
}

void Participant::handle_outcome(const BranchKey& key, const std::optional<txn::Response>& response) {
  if (maybe_roll_back_wrongly(key, response) || !response) return;
  switch (response->verdict) {
    case Verdict::committed:
      world_.record_event(Rare::in_doubt_committed);
      return finish(key, true);
    case Verdict::rolled_back:
      world_.record_event(Rare::in_doubt_rolled_back);
      return finish(key, false);
    case Verdict::forgotten:
      if (response->reason == txn::Reason::history_lost) return;
      // The decision was compacted. If it had listed this preparation, it would still be unfinished.
      world_.record_event(Rare::in_doubt_forgotten);
      return finish(key, false);
    default:
      return;
  }
}

void Participant::finish(const BranchKey& key, bool committed) {
  const Row* row = database_.find(key);
  if (row == nullptr || row->state != RowState::prepared || database_.is_stuck(key)) return;
  release(key);
  (void)(committed ? database_.commit(key, {}) : database_.roll_back(key, {}));
}

void Participant::release(const BranchKey& key) {
  const Attempt attempt = find_attempt(key.xid, key.preparation.branch);
  const Branch* branch_state = find(attempt);
  if (branch_state == nullptr) return;
  const bool matches = branch_state->nonce == key.preparation.nonce;
  if (matches) drop(attempt, branch_state->stage == Stage::voted);
}

}  // namespace vow::sim::coordinator
