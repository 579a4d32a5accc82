// The request handlers and the timers of TxnService.
#include "coordinator/service/txn/txn_service.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "coordinator/service/context/command_callback.h"

namespace vow::services {
namespace {

constexpr txn::Response backlog_full{txn::Verdict::overloaded, txn::Reason::backlog_full};

// An enlisted branch may take long to prepare, and a client suspects the node after 2 s without a response.
constexpr std::uint64_t max_wait_for_votes_ms = 1'000;

// A process that begins to serve a further resource closes its session, and then opens another. It keeps its shared
// branches, although no session could prepare them in between.
constexpr std::uint64_t max_session_gap_ms = 1'500;

// Wraps the response to the commit of a transaction that has locks, so that `nothing_to_commit` waits for a
// confirmation of the leadership. A read-only transaction writes no record that would confirm it, and a newer
// leader may have granted the locks to another client while the transaction was reading.
OutcomeCallback confirm_leadership(node::Node& node, OutcomeCallback done) {
  const RequestContext* const context = done.context();
  return with_context(context, [&node, done = std::move(done)](const txn::Response& response) {
    if (response.verdict != txn::Verdict::nothing_to_commit) return done(response);
    node.read([done, response](std::optional<raft::RejectReason> rejection) {
      done(rejection ? txn::Response{txn::Verdict::unknown} : response);
    });
  });
}

// Orders the errors by the time at which they expire.
std::pair<std::uint64_t, txn::Xid> refusal_key(const txn::Xid& xid) { return {xid.deadline_ms(), xid}; }

void default_to_call_trace(std::string& traceparent, const OutcomeCallback& done) {
  if (traceparent.empty() && done.context() != nullptr) traceparent = done.context()->trace.parent;
}

}  // namespace

TxnService::TxnService(const TxnServiceOptions& options, LeaderContext& leader)
    : options_(options),
      leader_(leader),
      recent_(leader.local.recent_transactions),
      table_(options.open, leader.term, leader.machine.decisions()),
      waiters_([this](const txn::Xid& xid) { return response_after_wait(xid); }) {
  table_.set_quotas(leader.ledger);
  leader.ledger.attach({.machine = &leader.machine,
                        .delivery = &leader.delivery,
                        .transactions = &table_,
                        .heap_bytes = &leader.local.heap_bytes});

  update_time();

  XidSession& anonymous = xid_sessions_[""];
  anonymous.number = leader.next_session();
  on_session_opened(anonymous.number);
}

void TxnService::on_session_opened(txn::SessionNumber session) {
  // `session` is a local number, but the table expects a session id, which includes the term.
  const txn::SessionNumber session_id = txn::session_number(leader_.term, txn::session_index(session));
  table_.set_last_session(session_id);
}

Result<BeginResponse, Error> TxnService::begin(std::uint32_t timeout_s, const std::string& principal) {
  if (leader_.local.draining) return Failure{leader_.local.not_leader_error()};
  if (timeout_s == 0) timeout_s = options_.default_timeout_s;
  if (timeout_s > options_.open.max_timeout_s) {
    return reject(
        Code::invalid,
        fmt::format("the transaction timeout must be at most {} s (transactions.max_timeout), got {} s",
                    options_.open.max_timeout_s, timeout_s));
  }

  // The callers with one principal share a session. Rotating it every second limits the effect of one caller
  // on the others.
  XidSession& session = xid_sessions_[principal];
  const std::uint64_t second = leader_.clock_ms() / 1'000;
  if (session.last_sequence == txn::Xid::max_sequence || session.second != second) {
    if (!leader_.has_session_number_left())
      return reject(Code::overloaded, "the transaction IDs of this term are exhausted; retry later");
    session = {.number = leader_.next_session(), .second = second};
    on_session_opened(session.number);
    if (!principal.empty()) {
      const auto session_index = static_cast<std::uint32_t>(session.number.value());
      leader_.owners.add_closed(session_index, principal, leader_.monotonic_ms());
    }
  }

  // A begin writes no record. The table first learns of the transaction from a later request.
  txn::Xid xid;
  xid.cluster_id = leader_.machine.decisions().cluster_id();
  xid.epoch = leader_.machine.decisions().epochs().latest();
  xid.term = static_cast<std::uint32_t>(leader_.term.value());
  xid.begin_ms = leader_.clock_ms();
  xid.timeout_s = timeout_s;
  xid.session = static_cast<std::uint32_t>(session.number.value());
  xid.sequence = ++session.last_sequence;
  return BeginResponse{xid};
}

bool TxnService::is_overloaded(const txn::Xid& xid, const std::string& resource) const {
  return leader_.delivery.is_overloaded(resource) && is_open_or_new(xid);
}

bool TxnService::is_open_or_new(const txn::Xid& xid) const {
  // Overload applies only to a transaction that can still gain branches. A finished one, or one of another
  // term, gets its outcome.
  if (xid.deciding_term() != leader_.term) return false;
  const txn::Transaction* transaction = table_.find(xid);
  if (transaction != nullptr) return transaction->state == txn::State::open;

  const txn::Decisions& decisions = leader_.machine.decisions();
  return !decisions.contains(xid) && !decisions.has_bit(xid);
}

txn::Response TxnService::finish_response(const txn::Xid& xid, const txn::Response& response) {
  if (response.verdict == txn::Verdict::not_leader) return later_terms_.respond(xid);
  if (response.verdict == txn::Verdict::overloaded)
    leader_.ledger.count_rejection(response.reason, xid.session);
  return response;
}

txn::Response TxnService::enlist(const txn::Enlistment& enlistment) {
  if (enlistment.branch.is_saga_step()) return {txn::Verdict::invalid, txn::Reason::reserved_branch_name};

  // Only the end of its session shows that a late vote will never come.
  const bool has_session = leader_.delivery.has_session(leader_.local_session(enlistment.session));
  if (!enlistment.nonce.is_zero() && !has_session && is_open(enlistment.xid))
    return {txn::Verdict::invalid, txn::Reason::unknown_session};

  if (is_overloaded(enlistment.xid, enlistment.resource))
    return finish_response(enlistment.xid, backlog_full);
  return finish_response(enlistment.xid, table_.enlist(enlistment, leader_.clock_ms()));
}

txn::Response TxnService::vote(const txn::Vote& vote) {
  ++counters_.votes;
  if (vote.preparation.branch.is_saga_step())
    return {txn::Verdict::invalid, txn::Reason::reserved_branch_name};

  // An enlisted branch has been admitted already, and its service may no longer be able to fail the request.
  const bool is_prepared = vote.vote_kind == txn::VoteKind::prepared;
  if (is_prepared && is_overloaded(vote.xid, vote.resource) && find_awaited(vote) == nullptr)
    return finish_response(vote.xid, backlog_full);

  // A repeated commit repeats its votes, which keep their response even if the agent has died since.
  const bool may_be_unserved =
      vote.is_stateless || leader_.delivery.is_blocked(vote.resource, vote.preparation);
  const bool needs_check =
      may_be_unserved && (is_new_vote(vote) || VOW_INJECTED_BUG(unserved_before_outcome));
  if (needs_check && leader_.is_unserved(vote)) {
    if (leader_.awaits_sessions()) return {txn::Verdict::unknown};
    if (VOW_INJECTED_BUG(unserved_before_outcome))
      return {txn::Verdict::rolled_back, txn::Reason::resource_unserved};
    return finish_response(vote.xid,
                           table_.rollback(vote.xid, leader_.clock_ms(), txn::Reason::resource_unserved));
  }

  if (vote.vote_kind == txn::VoteKind::refused && vote.error) save_refusal(vote);
  return finish_response(vote.xid, table_.vote(vote, leader_.clock_ms()));
}

const txn::OpenBranch* TxnService::find_awaited(const txn::Vote& vote) const {
  const txn::Transaction* const transaction = table_.find(vote.xid);
  if (transaction == nullptr) return nullptr;
  if (transaction->state != txn::State::open && transaction->state != txn::State::preparing) return nullptr;

  // A shared branch has no nonce until it votes.
  const auto found = std::ranges::find_if(transaction->branches, [&](const txn::OpenBranch& branch) {
    const bool is_same = branch.votes_late ? branch.preparation == vote.preparation
                                           : branch.preparation.branch == vote.preparation.branch;
    return is_same && branch.awaits_vote();
  });
  return found == transaction->branches.end() ? nullptr : &*found;
}

// The error only explains the rollback, so a lack of memory drops it instead of failing the vote.
void TxnService::save_refusal(const txn::Vote& vote) {
  constexpr std::size_t entry_bytes = 384;
  const txn::OpenBranch* const branch = find_awaited(vote);
  if (branch == nullptr) return;

  // Charge the service, which could otherwise use up the quota of its caller. Access control has checked that it owns
  // the enlisting session, but only an open session has an owner.
  const txn::SessionNumber session = leader_.local_session(branch->session);
  if (!leader_.delivery.has_session(session)) return;

  Ledger& ledger = leader_.ledger;
  Account* const account = ledger.owner_of(txn::session_index(session));
  if (!ledger.fits(ledger.usage(Limit::labels), account)) return ledger.count_rejection(Limit::labels);

  const std::size_t bytes = vote.error->message.size() + vote.error->remedy.size() + entry_bytes;
  refusals_.emplace(refusal_key(vote.xid),
                    SavedRefusal{vote.error, ledger.charge(Limit::labels, account, bytes)});
}

std::shared_ptr<const txn::Refusal> TxnService::find_refusal(const txn::Xid& xid) const {
  const auto [first, end] = refusals_.equal_range(refusal_key(xid));
  if (first == end) return nullptr;

  // Prefer an error that is not retryable, because a retry would fail with it again.
  const auto lasting =
      std::find_if(first, end, [](const auto& saved) { return !saved.second.error->retryable; });
  return (lasting == end ? first : lasting)->second.error;
}

bool TxnService::is_new_vote(const txn::Vote& vote) {
  // An xid that the table lacks may still have an outcome, such as a forced one, which depends on the preparation.
  if (!is_open(vote.xid)) return false;

  const txn::Transaction* const transaction = table_.find(vote.xid);
  if (transaction == nullptr) return true;
  if (transaction->state == txn::State::open)
    return !transaction->includes(vote.preparation) || find_awaited(vote) != nullptr;

  // After the commit request, only the votes of enlisted branches count.
  return find_awaited(vote) != nullptr && !VOW_INJECTED_BUG(shared_vote_unchecked);
}

void TxnService::commit(CommitRequest commit, OutcomeCallback done) {
  const txn::Xid xid = commit.xid;
  if (const auto rejection = record_own_votes(commit)) return done(*rejection);

  if (leader_.machine.locks().has_transaction_requests(xid))
    done = confirm_leadership(leader_.node, std::move(done));
  resume(xid);
  default_to_call_trace(commit.traceparent, done);
  for (sagas::Definition& saga : commit.sagas) {
    if (saga.traceparent.empty()) saga.traceparent = commit.traceparent;
  }

  // Admit the sagas and details of the first request only. A repetition just waits for the outcome, so a
  // quota must not reject it.
  const bool is_first = is_open_or_new(xid);
  Result<Charge, txn::Response> admitted = is_first ? admission_.admit(commit, table_.find(xid)) : Charge();
  if (!admitted) return done(admitted.error());

  const bool involves_saga = !commit.sagas.empty() || commit.step;
  const txn::Response response =
      finish_response(xid, table_.commit(xid, commit.preparations, leader_.clock_ms(), involves_saga));

  const bool has_details =
      involves_saga || !commit.name.empty() || !commit.labels.empty() || !commit.traceparent.empty();
  if (is_first && has_details) {
    save_details(xid, {.name = std::move(commit.name),
                       .sagas = std::move(commit.sagas),
                       .step = std::move(commit.step),
                       .labels = std::move(commit.labels),
                       .traceparent = std::move(commit.traceparent),
                       .sagas_charge = *std::move(admitted)});
  }

  await_commit(commit, response, std::move(done));
}

std::optional<txn::Response> TxnService::record_own_votes(const CommitRequest& commit) {
  for (const txn::Vote& own : commit.votes) {
    const txn::Response response = vote(own);

    // The transaction may have committed, but without this preparation.
    if (response.reason == txn::Reason::preparation_mismatch)
      return txn::Response{txn::Verdict::invalid, txn::Reason::commit_mismatch};

    // A transaction that is no longer open has an outcome, which takes precedence over the rejection.
    const bool is_rejected = response.verdict == txn::Verdict::invalid ||
                             response.verdict == txn::Verdict::overloaded ||
                             response.verdict == txn::Verdict::unknown;
    if (is_rejected && is_open_or_new(commit.xid)) return response;
  }
  return std::nullopt;
}

void TxnService::await_commit(const CommitRequest& commit, const txn::Response& response,
                              OutcomeCallback done) {
  const bool is_undecided = response.verdict == txn::Verdict::pending;
  const bool is_unfinished = response.verdict == txn::Verdict::committed && response.unfinished > 0;

  if (commit.wait_finished_ms > 0 && (is_undecided || is_unfinished)) {
    const std::uint64_t deadline_ms = leader_.monotonic_ms() + commit.wait_finished_ms;
    waiters_.add(commit.xid, OutcomeWaiters::Until::committed, deadline_ms, std::move(done));
  } else if (is_undecided) {
    std::optional<std::uint64_t> deadline_ms;
    const txn::Transaction* const transaction = table_.find(commit.xid);
    if (transaction != nullptr && transaction->awaits_votes())
      deadline_ms = leader_.monotonic_ms() + max_wait_for_votes_ms;
    waiters_.add(commit.xid, OutcomeWaiters::Until::decided, deadline_ms, std::move(done));
  } else {
    done(response);
  }
}

// A watcher sees a transaction as open while its enlisted branches prepare. But its commit request has been accepted,
// and an initiator would take `open` for a rejection, and request a rollback. `pending` makes it repeat the request.
txn::Response TxnService::response_after_wait(const txn::Xid& xid) {
  const txn::Response response = peek_outcome(xid);

  // An initiator first waits only briefly, and then again.
  constexpr std::uint64_t min_counted_ms = 1'000;
  const txn::Transaction* const transaction = table_.find(xid);
  const bool is_committing = transaction != nullptr && transaction->state == txn::State::committing;
  if (is_committing && leader_.clock_ms() >= transaction->decided.ms(xid) + min_counted_ms)
    ++counters_.not_visible;

  return response.verdict == txn::Verdict::open ? txn::Response{txn::Verdict::pending} : response;
}

void TxnService::rollback(RollbackRequest rollback, OutcomeCallback done) {
  const txn::Xid xid = rollback.xid;
  resume(xid);
  default_to_call_trace(rollback.traceparent, done);

  // Only the first request adds details to the transaction.
  const bool has_details = !rollback.name.empty() || !rollback.reason.empty() || !rollback.labels.empty() ||
                           !rollback.traceparent.empty();
  const bool adds_details = has_details && is_open_or_new(xid);
  const txn::Response response = finish_response(xid, table_.rollback(xid, leader_.clock_ms()));
  if (adds_details) {
    save_details(xid, {.name = std::move(rollback.name),
                       .reason = std::move(rollback.reason),
                       .labels = std::move(rollback.labels),
                       .traceparent = std::move(rollback.traceparent)});
  }

  const bool must_wait = rollback.wait_finished_ms > 0 && response.verdict == txn::Verdict::rolled_back &&
                         response.unfinished > 0;
  if (must_wait) {
    const std::uint64_t deadline_ms = leader_.monotonic_ms() + rollback.wait_finished_ms;
    waiters_.add(xid, OutcomeWaiters::Until::finished, deadline_ms, std::move(done));
  } else {
    done(response);
  }
}

void TxnService::force_branch(const wire::ForceBranchRequest& request, Callback<void> done) {
  const txn::Xid xid = *txn::parse_xid(request.xid);
  const txn::Transaction* const transaction = table_.find(xid);
  const bool is_decided = transaction != nullptr && (transaction->state == txn::State::committing ||
                                                     transaction->state == txn::State::rolling_back);
  if (!is_decided) {
    std::string message = fmt::format(
        "{} is undecided or already finished: only a branch that cannot finish can be forced", request.xid);
    return done(reject(Code::not_found, std::move(message)));
  }

  const auto branch = std::ranges::find_if(transaction->branches, [&](const txn::OpenBranch& candidate) {
    return candidate.preparation.branch.view() == request.branch && candidate.has_work();
  });
  if (branch == transaction->branches.end()) {
    std::string message = fmt::format("{} has no unfinished branch {}", request.xid, request.branch);
    return done(reject(Code::not_found, std::move(message)));
  }

  const txn::ForceBranch force{.timestamp_ms = leader_.clock_ms(),
                               .xid = xid,
                               .branch = branch->preparation.branch,
                               .committed = request.committed,
                               .operator_name = request.operator_name,
                               .reason = request.reason};
  leader_.node.submit(Payload(machine::encode(force)), to_command_callback(std::move(done), NodeId()));
}

// Saves the details only if the request changed the transaction's state; otherwise nothing would remove them.
void TxnService::save_details(const txn::Xid& xid, RequestDetails&& details) {
  const txn::Transaction* const transaction = table_.find(xid);
  if (transaction == nullptr || transaction->state == txn::State::open ||
      transaction->state == txn::State::committing)
    return;

  if (transaction->state == txn::State::rolling_back) {
    details.sagas = std::vector<sagas::Definition>();
    details.step.reset();
    details.sagas_charge = Charge();
  }

  const auto [saved, is_new] = details_.try_emplace(xid, std::move(details));
  if (is_new && saved->second.is_retained()) charge_or_drop_labels(xid, saved->second);
}

// Labels and trace contexts serve only for diagnosis, so a lack of memory drops them instead of failing the
// request.
void TxnService::charge_or_drop_labels(const txn::Xid& xid, RequestDetails& details) {
  constexpr std::size_t map_entry_bytes = 352;
  Ledger& ledger = leader_.ledger;
  Account* const account = ledger.owner_of(xid.session);

  // Every transaction of a client with a tracer has a trace context, and these must leave capacity for
  // labels.
  LimitUsage usage = ledger.usage(Limit::labels);
  if (details.labels.empty()) usage.max /= 2;

  if (ledger.fits(usage, account)) {
    const std::size_t bytes = label_bytes(details.labels) + details.traceparent.size() + map_entry_bytes;
    details.labels_charge = ledger.charge(Limit::labels, account, bytes);
    return;
  }

  ledger.count_rejection(Limit::labels);
  details.labels = Labels();
  std::string().swap(details.traceparent);
}

void TxnService::attach_traces(std::vector<Command>& commands) const {
  for (Command& command : commands) {
    if (command.key.is_saga_work()) continue;
    const auto it = details_.find(command.xid);
    if (it != details_.end()) command.traceparent = it->second.traceparent;
  }
}

const Labels& TxnService::labels(const txn::Xid& xid) const {
  static const Labels none;
  if (const auto it = details_.find(xid); it != details_.end()) return it->second.labels;
  const RecentTransactions::Entry* const ended = recent_.find(xid);
  return ended != nullptr ? ended->labels : none;
}

txn::Response TxnService::outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                                  txn::CallerRole role) {
  resume(xid);
  const txn::Response response = table_.outcome(xid, preparation, role, leader_.clock_ms());
  return recent_.recall(xid, preparation, finish_response(xid, response));
}

txn::Response TxnService::peek_outcome(const txn::Xid& xid) {
  resume(xid);
  const txn::Response response =
      table_.outcome(xid, std::nullopt, txn::CallerRole::watcher, leader_.clock_ms());
  return response.verdict == txn::Verdict::not_leader ? later_terms_.respond(xid) : response;
}

bool TxnService::is_open(const txn::Xid& xid) {
  if (xid.is_registered()) return false;
  if (peek_outcome(xid).verdict != txn::Verdict::open) return false;

  // A watcher sees an unseen xid as open even if the table would never admit it.
  if (xid.timeout_s > options_.open.max_timeout_s) return false;
  return !table_.reject_if_not_issued(xid, leader_.clock_ms());
}

// A branch that has committed without a decision was the only one that wrote, and committed in one phase.
// Its transaction is open, rolled back or unknown here.
bool TxnService::awaits_commit(const txn::Xid& xid) const {
  if (const txn::Transaction* const transaction = table_.find(xid))
    return transaction->state == txn::State::deciding || transaction->state == txn::State::committing;

  // The table lacks the unfinished decisions of earlier terms until the scan has resumed them.
  if (!is_resuming() || xid.deciding_term() == leader_.term || VOW_INJECTED_BUG(completion_before_resumed))
    return false;
  const auto decision = leader_.machine.decisions().find(xid);
  return decision && !decision->is_finished();
}

void TxnService::on_session_closed(txn::SessionNumber session) {
  closed_at_ms_[session] = leader_.monotonic_ms();
}

void TxnService::tick() {
  std::erase_if(closed_at_ms_, [this](const auto& closed) {
    return leader_.monotonic_ms() >= closed.second + max_session_gap_ms;
  });

  // From its deadline on, a transaction has no tombstone that an error could explain.
  refusals_.erase(refusals_.begin(), refusals_.lower_bound({leader_.clock_ms(), txn::Xid()}));

  table_.tick(leader_.clock_ms());
  table_.sweep(leader_.clock_ms(), [this](const txn::OpenBranch& branch) {
    const txn::SessionNumber session = leader_.local_session(branch.session);
    if (leader_.delivery.has_session(session) || closed_at_ms_.contains(session)) return true;

    // Any instance can execute a command, but a late vote comes only from the process that has the work.
    return !branch.awaits_late_vote() && leader_.delivery.is_served(branch.resource, branch.preparation);
  });
  waiters_.tick(leader_.monotonic_ms());

  const bool is_due =
      !finished_.empty() && leader_.monotonic_ms() >= finished_since_ms_ + options_.finish_batch_delay_ms;
  if (is_due) record_finished();

  propose_advance_time();
  admission_.tick();
}

void TxnService::shutdown() {
  waiters_.shutdown([this](const txn::Xid& xid) {
    const txn::Response response = peek_outcome(xid);
    const bool is_final =
        response.verdict == txn::Verdict::committed || response.verdict == txn::Verdict::rolled_back;
    // Respond `unknown` unless the outcome is final: the next leader may or may not commit a proposed
    // decision.
    return is_final ? response : txn::Response{txn::Verdict::unknown};
  });
}

}  // namespace vow::services
