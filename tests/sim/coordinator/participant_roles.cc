// The behavior of stateless participants and agents, as far as it differs from that of a service.
#include <fmt/format.h>

#include "tests/sim/coordinator/participant.h"
#include "tests/sim/violation.h"

namespace vow::sim::coordinator {

// A prepare may succeed with a warning, such as that no standby has confirmed it. The branch then never votes.
bool Participant::maybe_roll_back_before_vote(Attempt attempt, const BranchKey& key) {
  if (!is_stateless() || faults_disabled_ || !random_.chance(0.03)) return false;

  world_.record_event(Rare::stateless_rolled_back_before_vote);
  drop(attempt, false);
  finish(key, false);
  return true;
}

// After its first vote, a stateless participant touches the branch only on the verdict `rolled_back`.
bool Participant::end_stateless_vote(Attempt attempt, const BranchKey& key, txn::Verdict verdict) {
  const Branch& branch_state = *find(attempt);
  switch (verdict) {
    case txn::Verdict::accepted:
      if (branch_state.refusing) return false;
      if (branch_state.request.kind == WorkRequest::Kind::writes) {
        world_.record_event(Rare::stateless_vote_accepted);
        repeat_vote_later(key);
      }
      if (branch_state.prepare_command) {
        world_.record_event(Rare::stateless_shared_vote_accepted);
        report_result(*branch_state.prepare_command, true);
      }
      drop(attempt, true);
      return true;
    case txn::Verdict::committed:
      drop(attempt, true);
      return true;
    case txn::Verdict::rolled_back:
      drop(attempt, false);
      finish(key, false);
      return true;
    case txn::Verdict::forgotten:
      drop(attempt, false);
      return true;
    default:
      return false;
  }
}

// A repeated commit repeats its votes, perhaps after the agent has died. Only the checkers need the response.
void Participant::repeat_vote_later(const BranchKey& key) {
  if (faults_disabled_ || !random_.chance(0.5)) return;

  const txn::Vote repeated{.xid = key.xid,
                           .preparation = key.preparation,
                           .resource = database_.resource(),
                           .vote_kind = txn::VoteKind::prepared,
                           .session = txn::SessionNumber(),
                           .is_stateless = true};
  after(jitter(random_, 2 * second),
        [this, repeated] { vote(repeated, [](const std::optional<txn::Response>&) {}); });
}

void Participant::check_agent_command(const services::Command& command) {
  world_.record_event(Rare::agent_received_command);

  const BranchKey key = key_of(command);
  const bool is_phase_two = command.action == txn::Action::commit || command.action == txn::Action::rollback;
  if (is_phase_two && !key.preparation.nonce.is_zero()) return;
  throw Violation("an agent receives only the commits and rollbacks of prepared branches",
                  fmt::format("{} received {} {}", name(), txn::name(command.action), brief(key)));
}

// The nemesis chooses among many processes, and restarts most of them before their sessions expire.
void Participant::schedule_agent_crash() {
  if (!world_.options.has_fault(Chaos::process_crash)) return;

  after(jitter(random_, 10 * second), [this] {
    if (faults_disabled_) return;
    world_.record_event(Rare::agent_crashed);
    crash_and_restart(10 * second);
  });
}

}  // namespace vow::sim::coordinator
