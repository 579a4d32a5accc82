// A service that responds before it prepares.
#include <utility>

#include "tests/sim/coordinator/participant.h"

namespace vow::sim::coordinator {

using txn::Verdict;
using txn::VoteKind;
using Kind = WorkRequest::Kind;

// In the other runs, all services prepare first, like those of release 0.2.0.
bool Participant::can_vote_late() const { return world_.options.seed % 3 == 0; }

// The enlistment is sent once, and overlaps with the work. Its response may arrive too late to matter.
void Participant::maybe_enlist_nonce(Attempt attempt) {
  Branch& branch_state = *find(attempt);
  const Time work_time = random_.below(behavior_.work_time + 1);
  const bool enlists = branch_state.request.kind != Kind::reads_only && session() && random_.chance(0.8);
  if (!enlists) return after(work_time, [this, attempt] { finish_work(attempt); });

  const bool awaits_response = random_.chance(0.8);
  if (!awaits_response) after(work_time, [this, attempt] { finish_work(attempt); });

  branch_state.nonce = txn::Nonce(1 + random_.below(txn::max_nonce));
  const txn::Enlistment enlistment{.xid = branch_state.request.xid,
                                   .branch = branch_state.request.branch,
                                   .resource = database_.resource(),
                                   .session = current_session(),
                                   .nonce = branch_state.nonce};
  enlist(enlistment, [=, this](const std::optional<txn::Response>& response) {
    Branch* const enlisted = find(attempt);
    if (enlisted == nullptr) return;

    enlisted->may_respond_first = response && response->verdict == Verdict::accepted;
    if (awaits_response) after(work_time, [this, attempt] { finish_work(attempt); });
  });
}

void Participant::finish_enlisted_work(Attempt attempt) {
  Branch& branch_state = *find(attempt);
  txn::Vote failure{.xid = branch_state.request.xid,
                    .preparation = {branch_state.request.branch, branch_state.nonce},
                    .resource = database_.resource(),
                    .vote_kind = VoteKind::withdrawn,
                    .session = txn::SessionNumber()};

  if (branch_state.request.kind == Kind::refuses) {
    world_.record_event(Rare::late_vote_withdrawn);
    send_failure(failure, std::exchange(branch_state.waiting, {}));
    return drop(attempt, false);
  }
  if (!branch_state.may_respond_first) return prepare(attempt);

  world_.record_event(Rare::responded_first);
  checker_.record_response(failure.xid, failure.preparation);
  reply(branch_state, true);
  if (faults_disabled_ || !random_.chance(0.1)) return prepare(attempt);

  // The prepare fails, perhaps only after the commit request has arrived.
  world_.record_event(Rare::late_vote_refused);
  drop(attempt, false);
  failure.vote_kind = VoteKind::refused;
  const Time delay = random_.chance(0.5) ? 0 : random_.below(500 * millisecond);
  after(delay, [this, failure] { send_failure(failure, {}); });
}

void Participant::send_failure(const txn::Vote& failure,
                               std::vector<std::function<void(WorkReply)>> waiting) {
  vote(failure, [this, failure, waiting = std::move(waiting)](const std::optional<txn::Response>& response) {
    const bool has_verdict = response && response->verdict != Verdict::not_leader;
    if (!has_verdict && !is_expired(failure.xid) && random_.chance(0.8))
      return after(jitter(random_, timeouts_.backoff), [=, this] { send_failure(failure, waiting); });

    for (const auto& reply : waiting) reply({.done = true, .preparation = {}, .is_withdrawn = true});
  });
}

}  // namespace vow::sim::coordinator
