// Phase one: preparing a branch and voting.
#include "tests/sim/coordinator/participant.h"

#include <array>
#include <utility>

#include <fmt/format.h>

#include "common/base/bug_injection.h"

namespace vow::sim::coordinator {

using txn::Verdict;
using txn::VoteKind;
using Kind = WorkRequest::Kind;

// In half of the runs, stateless participants have no session, like those of release 0.2.0.
bool Participant::can_share() const { return !is_stateless() || world_.options.seed % 2 == 0; }

void Participant::on_start() {
  const std::string& resource = database_.resource();
  if (is_stateless()) {
    if (can_share()) keep_session({});
    return schedule_recovery();
  }
  if (is_agent()) {
    keep_agent_session(resource);
    schedule_agent_crash();
    return schedule_recovery();
  }

  keep_session({{resource, behavior_.weight}, {resource + "/step"}, {resource + "/transaction"}});
  // After a restart, it is unknown whether a prepared branch has voted. Vote again, or query its outcome.
  for (const BranchKey& key : database_.prepared()) {
    if (database_.find(key)->owner != id()) continue;
    if (random_.chance(0.5))
      recover(key, std::nullopt);
    else
      resolve(key);
  }
  schedule_recovery();
}

// Votes for a branch that was prepared before a crash. Its row has all the necessary data.
void Participant::recover(const BranchKey& key, const std::optional<services::Command>& prepare_command) {
  world_.record_event(Rare::vote_recovered);
  const Attempt attempt = next_attempt_++;
  Branch& branch_state = branches_[attempt];
  branch_state.enlistment = database_.find(key)->enlistment;
  branch_state.request.xid = key.xid;
  branch_state.request.branch = key.preparation.branch;
  branch_state.request.kind = branch_state.enlistment != 0 ? Kind::shared : Kind::writes;
  branch_state.stage = Stage::voting;
  branch_state.nonce = key.preparation.nonce;
  branch_state.epoch = database_.epoch();
  branch_state.prepare_command = prepare_command;
  vote_with_retry(attempt);
}

void Participant::on_crash() {
  Client::on_crash();
  branches_.clear();
  resolving_.clear();
}

bool Participant::is_expired(const txn::Xid& xid) const {
  const std::uint64_t now_ms = is_stateless() ? clock_.now().wall_ms : leader_clock_ms();
  return now_ms >= xid.deadline_ms();
}

void Participant::work(const WorkRequest& request, std::function<void(WorkReply)> reply) {
  if (request.kind == Kind::shared && !can_share()) {
    WorkRequest separate = request;
    separate.kind = Kind::writes;
    return work(separate, std::move(reply));
  }

  // A service cannot start work without the leader's time.
  const bool has_time = is_stateless() || leader_clock_ms() != 0;
  if (!has_time || is_expired(request.xid)) {
    world_.record_event(Rare::work_rejected_after_deadline);
    return reply({});
  }
  if (handle_duplicate(request, reply)) return;
  const Attempt attempt = next_attempt_++;
  Branch& branch_state = branches_[attempt];
  branch_state.request = request;
  branch_state.epoch = database_.epoch();
  branch_state.waiting.push_back(std::move(reply));
  if (request.kind == Kind::shared) {
    branch_state.enlistment = 1 + random_.below(1'000'000'000);
    branch_state.session = current_session();
    branch_state.stage = Stage::enlisting;
    return enlist_with_retry(attempt);
  }
  if (can_vote_late() && !request.xid.is_registered()) return maybe_enlist_nonce(attempt);
  after(random_.below(behavior_.work_time + 1), [this, attempt] { finish_work(attempt); });
}

// Replies to a duplicate request from the state of the first one. Sometimes treats it as new, as when two
// instances do not see each other's work.
bool Participant::handle_duplicate(const WorkRequest& request, const std::function<void(WorkReply)>& reply) {
  const Attempt known = find_attempt(request.xid, request.branch);
  const BranchKey* row = database_.find_branch(request.xid, request.branch);
  if (known == 0 && row == nullptr) return false;
  if (!faults_disabled_ && random_.chance(behavior_.prepare_again) && request.kind != Kind::shared) {
    world_.record_event(Rare::prepared_again);
    if (const auto* decided = checker_.decision(request.xid); decided != nullptr)
      world_.record_event(Rare::prepared_again_after_decision);
    return false;
  }
  if (known == 0) {
    reply({true, row->preparation, false});
    return true;
  }
  Branch& branch_state = branches_.at(known);
  if (branch_state.request.kind == Kind::shared && branch_state.stage >= Stage::preparing) {
    world_.record_event(Rare::shared_call_after_prepare);
    reply({});
    return true;
  }
  branch_state.waiting.push_back(reply);
  if (branch_state.stage == Stage::voted || branch_state.stage == Stage::enlisted)
    this->reply(branch_state, true);
  return true;
}

Participant::Branch* Participant::find(Attempt attempt) {
  const auto it = branches_.find(attempt);
  return it == branches_.end() ? nullptr : &it->second;
}

Participant::Attempt Participant::find_attempt(const txn::Xid& xid, const txn::BranchName& branch) const {
  for (const auto& [attempt, branch_state] : branches_) {
    if (branch_state.request.xid == xid && branch_state.request.branch == branch) return attempt;
  }
  return 0;
}

void Participant::finish_work(Attempt attempt) {
  Branch* branch_state = find(attempt);
  if (branch_state == nullptr) return;
  if (branch_state->epoch != database_.epoch()) return drop(attempt, false);
  if (!branch_state->nonce.is_zero()) return finish_enlisted_work(attempt);
  if (branch_state->request.kind == Kind::writes) return prepare(attempt);
  branch_state->nonce = txn::Nonce(1 + random_.below(txn::max_nonce));
  branch_state->refusing = branch_state->request.kind == Kind::refuses;
  branch_state->stage = Stage::voting;
  vote_with_retry(attempt);
}

void Participant::enlist_with_retry(Attempt attempt) {
  const Branch* branch_state = find(attempt);
  if (branch_state == nullptr) return;
  if (is_expired(branch_state->request.xid)) return drop(attempt, false);
  const txn::Enlistment enlistment{.xid = branch_state->request.xid,
                                   .branch = branch_state->request.branch,
                                   .resource = database_.resource(),
                                   .session = is_stateless() ? branch_state->session : current_session(),
                                   .enlistment = branch_state->enlistment};
  enlist(enlistment, [this, attempt](const std::optional<txn::Response>& response) {
    Branch* enlisting = find(attempt);
    if (enlisting == nullptr || enlisting->stage != Stage::enlisting) return;
    if (response && response->verdict == Verdict::accepted) {
      world_.record_event(Rare::branch_enlisted);
      enlisting->stage = Stage::enlisted;
      return reply(*enlisting, true);
    }
    // Nothing is prepared yet, so any rejection allows the branch to be dropped.
    const bool rejected =
        response &&
        (response->verdict == Verdict::rolled_back || response->verdict == Verdict::invalid ||
         response->verdict == Verdict::nothing_to_commit || response->verdict == Verdict::forgotten);
    if (rejected) return drop(attempt, false);
    after(jitter(random_, timeouts_.backoff), [this, attempt] { enlist_with_retry(attempt); });
  });
}

// The transaction may have ended without notice. A repeated enlistment reveals that.
void Participant::repeat_enlistments() {
  for (auto& [attempt, branch_state] : branches_) {
    if (branch_state.stage != Stage::enlisted) continue;
    branch_state.stage = Stage::enlisting;
    after(0, [this, attempt] { enlist_with_retry(attempt); });
  }
}

void Participant::prepare(Attempt attempt) {
  Branch& branch_state = *find(attempt);
  branch_state.stage = Stage::preparing;
  if (branch_state.nonce.is_zero() || branch_state.enlistment != 0)
    branch_state.nonce = txn::Nonce(1 + random_.below(txn::max_nonce));
  const BranchKey key{branch_state.request.xid, {branch_state.request.branch, branch_state.nonce}};
  if (!faults_disabled_ && random_.chance(behavior_.get_stuck)) database_.set_stuck(key);
  world_.trace.line("{} prepares {}", name(), brief(key));
  database_.prepare(key, Row{RowState::prepared, branch_state.enlistment, id(), world_.clock.now()},
                    guard([this, attempt, key] {
                      Branch* prepared = find(attempt);
                      if (prepared == nullptr || maybe_roll_back_before_vote(attempt, key)) return;
                      prepared->stage = Stage::voting;
                      if (prepared->request.early_reply) reply(*prepared, true);
                      // Crash at the worst moment: only this participant knows of the branch.
                      if (!faults_disabled_ &&
                          random_.chance(behavior_.crash_prepared * (prepared->enlistment != 0 ? 5 : 1)))
                        return crash_and_restart(second);
                      vote_with_retry(attempt);
                    }));
}

void Participant::crash_and_restart(Time max_downtime) {
  world_.record_event(Rare::process_crashed);
  crash();
  world_.clock.after(random_.below(max_downtime), [this] { start(); });
}

void Participant::vote_with_retry(Attempt attempt) {
  Branch* branch_state = find(attempt);
  if (branch_state == nullptr || branch_state->stage != Stage::voting) return;
  // A branch without prepared state can be dropped at the deadline, after which it cannot commit.
  if (branch_state->request.kind != Kind::writes && branch_state->request.kind != Kind::shared &&
      is_expired(branch_state->request.xid))
    return drop(attempt, false);
  ++branch_state->votes_sent;
  if (branch_state->votes_sent > 1 && !faults_disabled_ && random_.chance(behavior_.change_vote)) {
    branch_state->refusing = true;
    world_.record_event(Rare::vote_changed);
  }
  const VoteKind vote_kind = branch_state->refusing                           ? VoteKind::refused
                             : branch_state->request.kind == Kind::reads_only ? VoteKind::read_only
                                                                              : VoteKind::prepared;
  const txn::Vote vote{.xid = branch_state->request.xid,
                       .preparation = {branch_state->request.branch, branch_state->nonce},
                       .resource = database_.resource(),
                       .vote_kind = vote_kind,
                       .session = is_stateless() ? txn::SessionNumber() : current_session(),
                       .enlistment = branch_state->enlistment,
                       .is_stateless = is_stateless()};
  if (VOW_INJECTED_BUG(rolls_back_on_changed_vote) && branch_state->refusing && branch_state->votes_sent > 1)
    finish({vote.xid, vote.preparation}, false);
  this->vote(vote, [this, attempt](const std::optional<txn::Response>& response) {
    handle_vote_response(attempt, response);
  });
}

void Participant::handle_vote_response(Attempt attempt, const std::optional<txn::Response>& response) {
  Branch* branch_state = find(attempt);
  if (branch_state == nullptr || branch_state->stage != Stage::voting) return;
  const BranchKey key{branch_state->request.xid, {branch_state->request.branch, branch_state->nonce}};
  if (maybe_roll_back_wrongly(key, response)) return drop(attempt, false);
  const Verdict verdict = response ? response->verdict : Verdict::unknown;
  if (is_stateless()) {
    if (end_stateless_vote(attempt, key, verdict)) return;
    return after(jitter(random_, timeouts_.backoff), [this, attempt] { vote_with_retry(attempt); });
  }

  if (!response && random_.chance(behavior_.query_after_timeout)) resolve(key);
  switch (verdict) {
    case Verdict::accepted:
      if (branch_state->refusing) break;
      branch_state->stage = Stage::voted;
      world_.record_event(branch_state->request.kind == Kind::reads_only ? Rare::read_only_vote
                                                                         : Rare::vote_accepted);
      reply(*branch_state, true);
      if (branch_state->prepare_command) report_result(*branch_state->prepare_command, true);
      if (branch_state->request.kind == Kind::reads_only) drop(attempt, true);
      return;
    case Verdict::rolled_back:
      world_.record_event(Rare::vote_after_rollback);
      drop(attempt, false);
      return finish(key, false);
    case Verdict::committed:
      drop(attempt, true);
      return finish(key, true);
    case Verdict::forgotten:
      drop(attempt, false);
      return resolve(key);
    case Verdict::overloaded:
      world_.record_event(Rare::overloaded);
      break;
    case Verdict::not_leader:
      world_.record_event(Rare::vote_sent_to_follower);
      break;
    default:
      break;
  }
  after(jitter(random_, timeouts_.backoff), [this, attempt] { vote_with_retry(attempt); });
}

// Injected bugs: responses that must not cause a rollback. Returns true if one did.
bool Participant::maybe_roll_back_wrongly(const BranchKey& key,
                                          const std::optional<txn::Response>& response) {
  const bool overloaded = response && response->verdict == Verdict::overloaded;
  const bool rolls_back = (!response && VOW_INJECTED_BUG(rolls_back_on_timeout)) ||
                          (overloaded && VOW_INJECTED_BUG(rolls_back_on_overloaded));
  if (rolls_back) finish(key, false);
  return rolls_back;
}

void Participant::reply(Branch& branch_state, bool done) {
  const WorkReply response{
      done, {branch_state.request.branch, branch_state.nonce}, branch_state.request.kind == Kind::reads_only};
  for (const auto& callback : std::exchange(branch_state.waiting, {}))
    callback(done ? response : WorkReply{});
}

void Participant::drop(Attempt attempt, bool done) {
  auto removed = branches_.extract(attempt);
  if (!removed.empty()) reply(removed.mapped(), done);
}

std::optional<std::string> Participant::pending_work() const {
  if (branches_.empty()) return std::nullopt;
  const Branch& branch_state = branches_.begin()->second;
  static constexpr std::array stages = {"working", "enlisting", "enlisted", "preparing", "voting", "voted"};
  const BranchKey key{branch_state.request.xid, {branch_state.request.branch, branch_state.nonce}};
  return fmt::format("{} is {} {}", name(), stages[static_cast<std::size_t>(branch_state.stage)], brief(key));
}

// Drops unprepared work that has expired or lost its connection, and branches that another instance has
// finished.
void Participant::drop_stale_branches() {
  std::vector<Attempt> stale;
  for (const auto& [attempt, branch_state] : branches_) {
    const BranchKey key{branch_state.request.xid, {branch_state.request.branch, branch_state.nonce}};
    const Row* row = database_.find(key);
    const bool working =
        branch_state.stage < Stage::preparing || (branch_state.stage == Stage::preparing && row == nullptr);

    // Only the session of its enlistment gets the commands for a stateless participant's branch.
    const bool has_lost_session =
        is_stateless() && branch_state.stage == Stage::enlisted &&
        (branch_state.session.is_zero() || branch_state.session != current_session());
    const bool lost = has_lost_session || (working && branch_state.epoch != database_.epoch());
    if (lost && branch_state.stage == Stage::enlisted) world_.record_event(Rare::shared_branch_lost);
    const bool expired = working && is_expired(branch_state.request.xid);
    const bool ended =
        branch_state.stage == Stage::voted && (row == nullptr || row->state != RowState::prepared);
    if (lost || expired || ended) stale.push_back(attempt);
  }
  for (const Attempt attempt : stale) drop(attempt, false);
}

}  // namespace vow::sim::coordinator
