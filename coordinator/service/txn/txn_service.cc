// Request handlers of TxnService.
#include "coordinator/service/txn/txn_service.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/service/context/command_callback.h"

namespace vow::services {
namespace {

constexpr txn::Response backlog_full{txn::Verdict::overloaded, txn::Reason::backlog_full};

// Wraps the response to the commit of a transaction that has locks. A read-only transaction writes no record, which
// would prove that this node is still the leader. A newer leader may have granted the locks to another client while
// the transaction was reading.
OutcomeCallback confirm_leadership(node::Node& node, OutcomeCallback done) {
  const RequestContext* const context = done.context();
  return with_context(context, [&node, done = std::move(done)](const txn::Response& response) {
    if (response.verdict != txn::Verdict::nothing_to_commit) return done(response);
    node.read([done, response](std::optional<raft::RejectReason> rejection) {
      done(rejection ? txn::Response{txn::Verdict::unknown} : response);
    });
  });
}

void default_to_call_trace(std::string& traceparent, const OutcomeCallback& done) {
  if (traceparent.empty() && done.context() != nullptr) traceparent = done.context()->trace.parent;
}

}  // namespace

TxnService::TxnService(const TxnServiceOptions& options, LeaderContext& leader)
    : options_(options),
      leader_(leader),
      recent_(leader.local.recent_transactions),
      table_(options.open, leader.term, leader.machine.decisions()),
      saga_quota_(options.max_saga_bytes),
      quotas_({options.open.max_resources, options.max_saga_bytes, options.committed_bits_bytes,
               options.open.max_state_bytes / 16},
              leader) {
  update_time();
  table_.set_principals([&owners = leader.owners](std::uint32_t session) {
    Account* const account = owners.find(session);
    return account != nullptr ? &account->transactions : nullptr;
  });
  table_.set_other_bytes([this] {
    return leader_.machine.sagas().bytes() + leader_.machine.locks().bytes() + quotas_.saga_bytes() +
           leader_.machine.keys().bytes() + quotas_.held_label_bytes() + leader_.in_flight_bytes +
           leader_.machine.registered().bytes() + leader_.registered_bytes;
  });
  on_session_opened(xid_sessions_[""].number = leader.next_session());
}

void TxnService::on_session_opened(txn::SessionNumber session) {
  table_.set_last_session(txn::session_number(leader_.term, static_cast<std::uint32_t>(session.value())));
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
  // The callers with one principal share a session. Rotating it every second limits the effect of one caller on the
  // others.
  XidSession& session = xid_sessions_[principal];
  const std::uint64_t second = leader_.clock_ms() / 1'000;
  if (session.last_sequence == txn::Xid::max_sequence || session.second != second) {
    if (!leader_.has_session_number_left())
      return reject(Code::overloaded, "the transaction IDs of this term are exhausted; retry later");
    session = {.number = leader_.next_session(), .second = second};
    on_session_opened(session.number);
    if (!principal.empty())
      leader_.owners.add_closed(static_cast<std::uint32_t>(session.number.value()), principal,
                                leader_.monotonic_ms());
  }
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

void TxnService::update_usage(Account& account) const {
  account.transactions.saga_bytes = saga_quota_.principal_bytes(account.principal) + account.held_saga_bytes +
                                    leader_.machine.keys().principal_bytes(account.principal);
  account.transactions.lock_bytes = account.leases * locks::LockTable::lease_bytes +
                                    account.lock_requests * locks::LockTable::request_bytes;
}

bool TxnService::admit_output(const sagas::SagaId& id, std::size_t bytes) {
  using enum sagas::Quota::Pressure;
  const sagas::Saga* const saga = leader_.machine.sagas().find(id);
  Account* const account = saga != nullptr ? leader_.owners.account(saga->definition().principal) : nullptr;
  if (account != nullptr) update_usage(*account);
  const std::size_t quota = options_.open.max_state_bytes;
  const bool is_full =
      table_.is_exhausted() || (account != nullptr && !table_.admits(&account->transactions));
  const bool is_exceeded =
      is_full && table_.state_bytes() - std::min(table_.state_bytes(), quota) > quota / 8;
  return saga_quota_.admit_output(id, bytes, leader_.machine.sagas(),
                                  is_exceeded ? exceeded
                                  : is_full   ? full
                                              : none);
}

std::optional<Error> TxnService::check_state_quota(Account* account) {
  if (account != nullptr) update_usage(*account);
  if (table_.admits(account != nullptr ? &account->transactions : nullptr)) return std::nullopt;
  const Limit limit{"budget.state", table_.state_bytes(), options_.open.admission_bytes()};
  if (account != nullptr) return leader_.check_quota(*account, limit.used, limit);
  leader_.count_rejection(limit.setting);
  return Error{Code::overloaded, describe_usage(limit), {}};
}

bool TxnService::is_overloaded(const txn::Xid& xid, const std::string& resource) const {
  return leader_.delivery.is_overloaded(resource) && is_open_or_new(xid);
}

bool TxnService::is_open_or_new(const txn::Xid& xid) const {
  // Overload applies only to a transaction that can still gain branches. A finished one, or one of another
  // term, gets its outcome.
  if (xid.deciding_term() != leader_.term) return false;
  const txn::Transaction* transaction = table_.find(xid);
  return transaction == nullptr
             ? !leader_.machine.decisions().contains(xid) && !leader_.machine.decisions().has_bit(xid)
             : transaction->state == txn::State::open;
}

txn::Response TxnService::finish_response(const txn::Xid& xid, const txn::Response& response) {
  if (response.verdict == txn::Verdict::not_leader) return later_terms_.respond(xid);
  if (response.verdict != txn::Verdict::overloaded) return response;
  const std::string_view setting = txn::limit_setting(response.reason);
  const bool is_shared = response == backlog_full || response.reason == txn::Reason::too_many_resources;
  const Account* const account = is_shared ? nullptr : leader_.owners.find(xid.session);
  account != nullptr ? leader_.count_rejection(setting, *account) : leader_.count_rejection(setting);
  return response;
}

txn::Response TxnService::enlist(const txn::Enlistment& enlistment) {
  if (enlistment.branch.is_saga_step()) return {txn::Verdict::invalid, txn::Reason::reserved_branch_name};
  if (is_overloaded(enlistment.xid, enlistment.resource))
    return finish_response(enlistment.xid, backlog_full);
  return finish_response(enlistment.xid, table_.enlist(enlistment, leader_.clock_ms()));
}

txn::Response TxnService::vote(const txn::Vote& vote) {
  ++counters_.votes;
  if (vote.preparation.branch.is_saga_step())
    return {txn::Verdict::invalid, txn::Reason::reserved_branch_name};
  if (vote.vote_kind == txn::VoteKind::prepared && is_overloaded(vote.xid, vote.resource))
    return finish_response(vote.xid, backlog_full);
  return finish_response(vote.xid, table_.vote(vote, leader_.clock_ms()));
}

void TxnService::commit(CommitRequest commit, OutcomeCallback done) {
  const txn::Xid xid = commit.xid;
  for (const txn::Vote& own : commit.votes) {
    const txn::Response response = vote(own);
    // The transaction may have committed, but without this preparation.
    if (response.reason == txn::Reason::preparation_mismatch)
      return done({txn::Verdict::invalid, txn::Reason::commit_mismatch});
    const bool is_rejected =
        response.verdict == txn::Verdict::invalid || response.verdict == txn::Verdict::overloaded;
    if (is_rejected && is_open_or_new(xid)) return done(response);
  }
  if (!leader_.machine.locks().transaction_requests(xid).empty())
    done = confirm_leadership(leader_.node, std::move(done));
  resume(xid);
  default_to_call_trace(commit.traceparent, done);
  for (sagas::Definition& saga : commit.sagas)
    if (saga.traceparent.empty()) saga.traceparent = commit.traceparent;
  const bool begins_sagas = !commit.sagas.empty();
  const bool is_first = is_open_or_new(xid);
  const sagas::SagaTable& running = leader_.machine.sagas();
  for (const sagas::Definition& saga : commit.sagas)
    if (is_first && check_destinations(leader_.http_steps, saga))
      return done({txn::Verdict::invalid, txn::Reason::unknown_destination});
  if (is_first && begins_sagas && check_state_quota(leader_.owners.find(xid.session)))
    return done({txn::Verdict::overloaded, txn::Reason::state_quota_full});
  if (is_first && ((begins_sagas && saga_quota_.rejects(commit.sagas, xid, running)) ||
                   (commit.step && !admit_output(commit.step->saga, commit.step->output.size()))))
    return done(finish_response(xid, {txn::Verdict::overloaded, txn::Reason::too_many_sagas}));
  if (const auto reason = is_first ? quotas_.admit(commit, table_.find(xid)) : std::nullopt)
    return done({txn::Verdict::overloaded, *reason});
  const bool involves_saga = begins_sagas || commit.step;
  const bool has_details =
      (involves_saga || !commit.name.empty() || !commit.labels.empty() || !commit.traceparent.empty()) &&
      is_first;
  const txn::Response response =
      finish_response(xid, table_.commit(xid, commit.preparations, leader_.clock_ms(), involves_saga));
  if (is_first && response.verdict != txn::Verdict::pending) quotas_.release_sagas(xid);
  if (has_details)
    save_details(xid, {std::move(commit.name),
                       {},
                       std::move(commit.sagas),
                       std::move(commit.step),
                       std::move(commit.labels),
                       std::move(commit.traceparent)});
  const bool waits = commit.wait_finished_ms > 0;
  const bool must_wait = response.verdict == txn::Verdict::pending ||
                         (waits && response.verdict == txn::Verdict::committed && response.unfinished > 0);
  if (!must_wait) return done(response);
  const auto deadline_ms =
      waits ? std::optional(leader_.monotonic_ms() + commit.wait_finished_ms) : std::nullopt;
  waiters_.add(xid, waits ? OutcomeWaiters::Until::committed : OutcomeWaiters::Until::decided, deadline_ms,
               std::move(done));
}

void TxnService::rollback(RollbackRequest rollback, OutcomeCallback done) {
  const txn::Xid xid = rollback.xid;
  resume(xid);
  default_to_call_trace(rollback.traceparent, done);
  const bool has_details = !(rollback.name.empty() && rollback.reason.empty() && rollback.labels.empty() &&
                             rollback.traceparent.empty()) &&
                           is_open_or_new(xid);
  const txn::Response response = finish_response(xid, table_.rollback(xid, leader_.clock_ms()));
  if (has_details)
    save_details(xid, {std::move(rollback.name),
                       std::move(rollback.reason),
                       {},
                       {},
                       std::move(rollback.labels),
                       std::move(rollback.traceparent)});
  const bool must_wait = rollback.wait_finished_ms > 0 && response.verdict == txn::Verdict::rolled_back &&
                         response.unfinished > 0;
  if (!must_wait) return done(response);
  waiters_.add(xid, OutcomeWaiters::Until::finished, leader_.monotonic_ms() + rollback.wait_finished_ms,
               std::move(done));
}

void TxnService::force_branch(const wire::ForceBranchRequest& request, Callback<void> done) {
  const txn::Xid xid = *txn::parse_xid(request.xid);
  const txn::Transaction* const transaction = table_.find(xid);
  const bool is_decided = transaction != nullptr && (transaction->state == txn::State::committing ||
                                                     transaction->state == txn::State::rolling_back);
  if (!is_decided)
    return done(reject(
        Code::not_found,
        fmt::format("{} is undecided or already finished: only a branch that cannot finish can be forced",
                    request.xid)));

  const auto branch = std::ranges::find_if(transaction->branches, [&](const txn::OpenBranch& candidate) {
    return candidate.preparation.branch.view() == request.branch && candidate.has_work();
  });
  if (branch == transaction->branches.end())
    return done(
        reject(Code::not_found, fmt::format("{} has no unfinished branch {}", request.xid, request.branch)));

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
  if (transaction->state == txn::State::rolling_back)
    details = {std::move(details.name),   std::move(details.reason),     {}, {},
               std::move(details.labels), std::move(details.traceparent)};
  const auto [saved, is_new] = details_.try_emplace(xid, std::move(details));
  RequestDetails& held = saved->second;
  if (!is_new || !held.is_retained() || quotas_.charge_labels(xid, held.labels, held.traceparent.size()))
    return;
  // Both serve only for diagnosis, so a lack of memory drops them instead of failing the request.
  held.labels = Labels();
  std::string().swap(held.traceparent);
}

void TxnService::attach_traces(std::vector<Command>& commands) const {
  for (Command& command : commands) {
    const auto it = command.key.is_saga_work() ? details_.end() : details_.find(command.xid);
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
  return peek_outcome(xid).verdict == txn::Verdict::open && xid.timeout_s <= options_.open.max_timeout_s &&
         !table_.reject_if_not_issued(xid, leader_.clock_ms());
}

std::vector<Limit> TxnService::limits() const {
  return {{"budget.state", table_.state_bytes(), options_.open.admission_bytes()},
          {"budget.open", table_.weights().undecided, options_.open.max_open},
          {"transactions.max_resources", leader_.machine.decisions().resources().size(),
           options_.open.max_resources},
          {"budget.sagas", leader_.machine.sagas().bytes(), options_.max_saga_bytes},
          {"budget.keys", leader_.machine.keys().bytes(), options_.max_key_bytes},
          {"budget.undelivered", table_.weights().committing, options_.open.max_undelivered}};
}

}  // namespace vow::services
