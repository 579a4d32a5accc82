// The life cycle of a registered transaction: begin, conclusion, deadline and admin actions.
#include "coordinator/service/registered/registered_service.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "common/base/strings.h"
#include "common/base/units.h"
#include "coordinator/service/registered/registered_view.h"

namespace vow::services {
namespace {

bool needs_undo_records(const registered::Transaction& entry) {
  return entry.state != registered::State::committing &&
         std::ranges::count(entry.branches, registered::Protocol::at, &registered::Branch::protocol) > 0;
}

// Accepts a branch id, or the name of a branch of protocol `vow`.
const registered::Branch* find_named_branch(const registered::Transaction& entry, const std::string& text) {
  if (const registered::Branch* const branch = entry.find(parse_number(text).value_or(0))) return branch;
  const auto branch_name = txn::BranchName::parse(text);
  return branch_name ? entry.find(*branch_name) : nullptr;
}

}  // namespace

RegisteredService::RegisteredService(const RegisteredOptions& options, LeaderContext& leader,
                                     TxnService& transactions)
    : options_(options),
      leader_(leader),
      transactions_(transactions),
      proposals_(leader),
      phase_two_(options, transactions.options().open.max_resources, leader,
                 [this](const txn::Xid& xid) { notify(xid, /*is_final=*/true); }),
      waiters_([this](const txn::Xid& xid) {
        const txn::Response response = outcome(xid);
        return response.verdict == txn::Verdict::open ? txn::Response{txn::Verdict::unknown} : response;
      }) {}

// Consecutive numbers keep the bitmap of the commits dense.
txn::Xid RegisteredService::next_xid(std::uint32_t timeout_s) {
  constexpr std::uint64_t sequences = txn::Xid::max_sequence;
  const std::uint64_t issued = xids_issued_;
  ++xids_issued_;

  return {.cluster_id = leader_.machine.decisions().cluster_id(),
          .epoch = leader_.machine.decisions().epochs().latest(),
          .term = static_cast<std::uint32_t>(leader_.term.value()),
          .timeout_s = timeout_s,
          .begin_ms = leader_.clock_ms(),
          .session = txn::Xid::registered_bit | static_cast<std::uint32_t>(issued / sequences),
          .sequence = static_cast<std::uint32_t>(issued % sequences + 1)};
}

void RegisteredService::begin_registered(const wire::BeginRegisteredRequest& request,
                                         Callback<wire::BeginResponse> done) {
  if (leader_.local.draining) return done(Failure{leader_.local.not_leader_error()});

  const TxnServiceOptions& native = transactions_.options();
  const std::uint32_t timeout_s = request.timeout_ms == 0
                                      ? std::min(native.default_timeout_s, native.open.max_timeout_s)
                                      : (static_cast<std::uint32_t>(request.timeout_ms) + 999) / 1'000;
  if (timeout_s > native.open.max_timeout_s) {
    return done(reject(
        Code::invalid,
        fmt::format("the transaction timeout must be at most {} s (transactions.max_timeout), got {} s",
                    native.open.max_timeout_s, timeout_s)));
  }

  registered::Open record{.timestamp_ms = leader_.clock_ms(),
                          .name = request.name,
                          .principal = done.owner(),
                          .application = request.application};
  // Charge a client without credentials to its application and host. All such clients share one principal, so
  // one of them could otherwise use up the quota of the others.
  if (record.principal == access::network_principal) record.principal.clear();
  const RequestContext* const origin = done.context();
  if (record.principal.empty() && origin != nullptr && origin->caller)
    record.application += "@" + origin->caller->host();

  Ledger& ledger = leader_.ledger;
  Account& account = ledger.registered_account(registered::account_of(record.principal, record.application));
  const std::size_t bytes = registered::memory_bytes(record);
  if (auto error = ledger.admit(Limit::memory, nullptr)) return done(Failure{*std::move(error)});
  if (auto error = ledger.admit_registered(account, bytes)) return done(Failure{*std::move(error)});

  // Return the xid only after the begin is applied, so that any later leader knows the transaction.
  auto on_opened = [done = std::move(done)](const registered::Record& applied,
                                            std::optional<registered::Result> result) {
    if (!result || *result == registered::Result::wrong_xid) return done(leadership_lost());
    if (*result != registered::Result::applied) {
      return done(
          reject(Code::overloaded, "the transaction timed out before its begin was replicated; retry later"));
    }

    wire::BeginResponse response;
    response.xid = to_string(std::get<registered::Open>(applied).xid);
    done(std::move(response));
  };
  record.xid = next_xid(timeout_s);
  proposals_.propose(std::move(record), ledger.caller_account(origin), std::move(on_opened),
                     ledger.charge(Limit::registered, &account, bytes));
}

txn::Response RegisteredService::replicated_outcome(const txn::Xid& xid,
                                                    const std::optional<txn::Preparation>& preparation) {
  const registered::Resolution found = leader_.resolve_registered(xid);
  txn::Response response = registered::to_response(xid, found, preparation, leader_.machine.decisions());
  if (found.transaction != nullptr && found.transaction->is_concluded())
    response.unfinished = static_cast<std::uint32_t>(found.transaction->branches.size());

  if (response.verdict == txn::Verdict::not_leader) response = transactions_.later_terms().respond(xid);
  return leader_.local.recent_transactions.recall(xid, preparation, response);
}

txn::Response RegisteredService::outcome(const txn::Xid& xid) {
  if (!xid.is_registered()) return {txn::Verdict::invalid};
  txn::Response response = replicated_outcome(xid, std::nullopt);
  if (response.unfinished > 0) response.unfinished = phase_two_.unfinished(*table().find(xid));
  return response;
}

// A follower may have reported the conclusion of a transaction that is still open here.
bool RegisteredService::awaits_commit(const txn::Xid& xid) const {
  const registered::Transaction* const entry = table().find(xid);
  if (entry == nullptr || entry->state == registered::State::rolling_back) return false;
  return !entry->is_concluded() || phase_two_.has_invisible_work(xid);
}

Result<wire::RegisteredStatus, Error> RegisteredService::to_status(const txn::Xid& xid,
                                                                   const txn::Response& response) {
  if (response.verdict == txn::Verdict::unknown) {
    return reject(Code::unknown,
                  "the wait ended or leadership was lost before the outcome was known; repeat the request");
  }
  if (response.verdict == txn::Verdict::not_leader) {
    return reject(Code::not_ready,
                  "the transaction is from a later term than this leader; retry the request");
  }

  wire::RegisteredStatus status;
  status.verdict = static_cast<wire::Verdict::type>(response.verdict);
  status.reason = static_cast<wire::Reason::type>(response.reason);
  status.unfinished = static_cast<std::int32_t>(response.unfinished);
  status.needs_operator = phase_two_.needs_operator(xid);
  return status;
}

Result<wire::RegisteredStatus, Error> RegisteredService::registered_status(
    const wire::RegisteredStatusRequest& request) {
  const txn::Xid xid = *txn::parse_xid(request.xid);
  return to_status(xid, outcome(xid));
}

void RegisteredService::conclude(const wire::ConcludeRequest& request,
                                 Callback<wire::RegisteredStatus> done) {
  const txn::Xid xid = *txn::parse_xid(request.xid);
  const RequestContext* const context = done.context();
  auto respond = [this, xid, done = std::move(done)](const txn::Response& response) {
    done(to_status(xid, response));
  };

  // Name the caller of a rollback, because a called service can request one too.
  registered::Conclude record{.xid = xid, .commit = request.commit};
  if (!request.commit) record.reason = txn::Reason::requested;
  if (!request.commit && context != nullptr && context->caller)
    record.message = "requested by " + context->client();

  request_conclusion(std::move(record), static_cast<std::uint32_t>(request.wait_finished_ms),
                     with_context(context, std::move(respond)));
}

void RegisteredService::commit(const CommitRequest& commit, OutcomeCallback done) {
  // The log already lists the branches, and a Conclude record cannot start or advance a saga.
  if (!commit.preparations.empty() || !commit.votes.empty() || !commit.sagas.empty() || commit.step)
    return done(not_for_registered);
  request_conclusion({.xid = commit.xid, .commit = true}, commit.wait_finished_ms, std::move(done));
}

void RegisteredService::rollback(RollbackRequest rollback, OutcomeCallback done) {
  request_conclusion(
      {.xid = rollback.xid, .reason = txn::Reason::requested, .message = std::move(rollback.reason)},
      rollback.wait_finished_ms, std::move(done));
}

bool RegisteredService::is_settled(const registered::Transaction& entry) const {
  return phase_two_.unfinished(entry) == 0 || phase_two_.needs_operator(entry.xid) ||
         (entry.state == registered::State::committing && has_only_at_branches(entry));
}

void RegisteredService::request_conclusion(registered::Conclude record, std::uint32_t wait_finished_ms,
                                           OutcomeCallback done) {
  const txn::Xid xid = record.xid;
  const bool is_commit = record.commit;
  const registered::Transaction* const entry = table().find(xid);
  if (entry == nullptr || entry->state == registered::State::in_doubt) return done(outcome(xid));

  // The first conclusion is final, so a later request can only wait for phase two.
  if (entry->is_concluded()) {
    phase_two_.start(*entry);  // ahead of the scan
    const bool is_too_late = is_commit && entry->state == registered::State::rolling_back;
    if (wait_finished_ms == 0 || is_too_late || is_settled(*entry)) return done(outcome(xid));
  } else {
    const txn::Response aborted{txn::Verdict::rolled_back, record.reason};
    propose_conclusion(std::move(record));
    if (!is_commit && VOW_INJECTED_BUG(registered_aborts_in_memory)) return done(aborted);
  }

  if (wait_finished_ms == 0) {
    waiters_.add(xid, OutcomeWaiters::Until::decided, std::nullopt, std::move(done));
  } else {
    const auto until = is_commit ? OutcomeWaiters::Until::committed : OutcomeWaiters::Until::finished;
    waiters_.add(xid, until, leader_.monotonic_ms() + wait_finished_ms, std::move(done));
  }
}

// A second record would have no effect, because the first is never withdrawn.
void RegisteredService::propose_conclusion(registered::Conclude record) {
  if (!concluding_.insert(record.xid).second) return;
  record.timestamp_ms = leader_.clock_ms();

  const txn::Xid xid = record.xid;
  const bool is_paused =
      leader_.pause.is_active() && record.commit && leader_.pause.applies_to(*table().find(xid));
  const auto command = machine::Command(registered::Record(std::move(record)));
  if (is_paused) return leader_.pause.enqueue(xid, command);
  leader_.propose(command);
}

void RegisteredService::notify(const txn::Xid& xid, bool is_final) {
  if (waiters_.contains(xid))
    waiters_.on_outcome({.xid = xid, .response = outcome(xid), .finished = is_final});
}

void RegisteredService::on_applied(const machine::Command& command) {
  if (const auto* record = std::get_if<registered::Record>(&command)) on_record(*record);
  const auto* const force = std::get_if<txn::ForceOutcome>(&command);
  if (force != nullptr && force->xid.is_registered()) on_concluded(force->xid);

  for (const registered::Transaction& entry : table().effect().finished) {
    leader_.registered_index.remove(entry);
    phase_two_.on_finished(entry.xid);
    leader_.local.recent_transactions.add(entry, leader_.clock_ms());
    wake(entry.xid);
    notify(entry.xid, /*is_final=*/true);
  }
}

void RegisteredService::on_record(const registered::Record& record) {
  const registered::Result result = table().effect().result;
  const txn::Xid xid = std::visit([](const auto& alternative) { return alternative.xid; }, record);
  const bool is_applied = result == registered::Result::applied;

  if (std::holds_alternative<registered::Open>(record) && is_applied) resume(*table().find(xid));
  if (const auto* branch = std::get_if<registered::Register>(&record); branch != nullptr && is_applied)
    leader_.registered_index.add(*branch);
  if (std::holds_alternative<registered::Conclude>(record)) {
    concluding_.erase(xid);
    if (is_applied) {
      const bool is_commit = leader_.resolve_registered(xid).is_commit();
      std::uint64_t& counter = is_commit ? counters_.committed : counters_.rolled_back;
      ++counter;
    }
    on_concluded(xid);
  }
  if (const auto* force = std::get_if<registered::Force>(&record); force != nullptr && is_applied) {
    if (is_unconfirmed(*force)) ++counters_.unconfirmed;
    phase_two_.on_forced(*force);
  }

  proposals_.on_applied(record, result);

  // Requests also wait for a Register in flight, which may have failed.
  if (std::holds_alternative<registered::ReleaseRows>(record) ||
      std::holds_alternative<registered::Register>(record))
    wake(xid);
}

void RegisteredService::on_concluded(const txn::Xid& xid) {
  deadlines_.erase({leader_.machine.decisions().expiry_time_ms(xid), xid});
  const registered::Transaction* const entry = table().find(xid);
  if (entry != nullptr && entry->is_concluded()) phase_two_.start(*entry);
  wake(xid);
  notify(xid, entry == nullptr || is_settled(*entry));
}

void RegisteredService::resume(const registered::Transaction& entry) {
  leader_.registered_index.add(entry);
  if (entry.is_concluded())
    phase_two_.start(entry);
  else if (entry.state == registered::State::open)
    deadlines_.emplace(leader_.machine.decisions().expiry_time_ms(entry.xid), entry.xid);
}

void RegisteredService::resume_batch() {
  if (!resumed_to_) return;

  // The scan is complete unless the batch fills up.
  const txn::Xid from = *resumed_to_;
  resumed_to_.reset();
  std::size_t cost = 0;
  table().for_each_after(from, [&](const registered::Transaction& entry) {
    resume(entry);
    cost += 1 + entry.branches.size();
    if (cost >= transactions_.options().resume_batch_size) resumed_to_ = entry.xid;
    return !resumed_to_;
  });
}

void RegisteredService::expire_waits() {
  for (Registration& request : waits_.take_expired(leader_.monotonic_ms())) try_register(std::move(request));
}

std::optional<std::uint64_t> RegisteredService::timer_delay_ms() const {
  const std::optional<std::uint64_t> wait_ms = waits_.remaining_ms(leader_.monotonic_ms());
  const std::optional<std::uint64_t> pause_ms = pacer_.remaining_ms(leader_.monotonic_ms());
  if (wait_ms && pause_ms) return std::min(*wait_ms, *pause_ms);
  return wait_ms ? wait_ms : pause_ms;
}

void RegisteredService::tick() {
  pacer_.tick(leader_.monotonic_ms());

  // Mass expiry must leave room in the log for other records.
  constexpr std::size_t max_concluding = 4'096;
  while (!deadlines_.empty() && deadlines_.begin()->first <= leader_.clock_ms() &&
         concluding_.size() < max_concluding) {
    const txn::Xid xid = deadlines_.extract(deadlines_.begin()).value().second;
    propose_conclusion({.xid = xid, .reason = txn::Reason::deadline_exceeded});
  }

  // A cancelled request gets one last attempt, without a wait.
  for (Registration& request : waits_.take_cancelled()) {
    request.wait_until_ms = 0;
    try_register(std::move(request));
  }

  waiters_.tick(leader_.monotonic_ms());
  phase_two_.tick();
}

void RegisteredService::shutdown() {
  pacer_.shutdown(leadership_lost());
  for (const Registration& request : waits_.take_expired(~std::uint64_t{0})) request.done(leadership_lost());
  proposals_.shutdown();

  // Respond `unknown` unless the outcome is final, because the next leader may or may not apply a proposed
  // conclusion.
  waiters_.shutdown([this](const txn::Xid& xid) {
    const txn::Response response = outcome(xid);
    const bool is_final =
        response.verdict == txn::Verdict::committed || response.verdict == txn::Verdict::rolled_back;
    return is_final ? response : txn::Response{txn::Verdict::unknown};
  });
}

void RegisteredService::check_invariants() const {
  if (is_resuming()) return;

  RegisteredIndex expected;
  table().for_each_after(txn::Xid(), [&](const registered::Transaction& entry) {
    expected.add(entry);
    return true;
  });
  VOW_CHECK(leader_.registered_index == expected, "the index does not match the {} registered transactions",
            table().unfinished());
}

// Participants delete all undo records of a certain age, and resource ids can share a table, so one overdue
// branch stops the deletion everywhere. A scan that is a minute old suffices, because that age is days beyond
// `undo_overdue_ms`.
void RegisteredService::undo_retention(const wire::Empty&, Callback<wire::UndoRetention> done) {
  leader_.read_confirmed(std::move(done), [this] {
    if (leader_.monotonic_ms() >= next_undo_scan_ms_) {
      next_undo_scan_ms_ = leader_.monotonic_ms() + std::min<std::uint64_t>(options_.undo_overdue_ms, 60'000);
      has_overdue_undo_ = false;
      table().for_each_after(txn::Xid(), [this](const registered::Transaction& entry) {
        const std::uint64_t expiry_ms = leader_.machine.decisions().expiry_time_ms(entry.xid);
        has_overdue_undo_ =
            expiry_ms + options_.undo_overdue_ms <= leader_.clock_ms() && needs_undo_records(entry);
        return !has_overdue_undo_;
      });
    }

    wire::UndoRetention retention;
    retention.may_delete = !has_overdue_undo_ && !leader_.machine.restore_info().is_recovering;
    return retention;
  });
}

void RegisteredService::force_branch(const wire::ForceBranchRequest& request, Callback<void> done) {
  const registered::Transaction* const entry = table().find(*txn::parse_xid(request.xid));
  if (entry == nullptr || !entry->is_concluded()) {
    return done(reject(
        Code::not_found,
        fmt::format("{} is undecided or already finished: only a branch that cannot finish can be forced",
                    request.xid)));
  }

  phase_two_.start(*entry);
  const auto not_found = reject(Code::not_found, fmt::format("{} has no unfinished branch {}", request.xid,
                                                             vow::quoted(request.branch)));
  const registered::Branch* const branch = find_named_branch(*entry, request.branch);
  if (branch == nullptr || phase_two_.is_done(*entry, *branch)) return done(not_found);

  auto on_forced = [not_found, done = std::move(done)](const registered::Record&,
                                                       std::optional<registered::Result> result) {
    if (!result) return done(leadership_lost());
    if (*result != registered::Result::applied) return done(not_found);
    done(Result<void, Error>());
  };
  proposals_.propose(registered::Force{.timestamp_ms = leader_.clock_ms(),
                                       .xid = entry->xid,
                                       .branch_id = branch->branch_id,
                                       .committed = request.committed,
                                       .operator_name = request.operator_name,
                                       .reason = request.reason},
                     /*proposer=*/nullptr, std::move(on_forced));
}

std::optional<TransactionInfo> RegisteredService::show(const txn::Xid& xid) const {
  const registered::Resolution found = leader_.resolve_registered(xid);
  const RecentTransactions::Entry* const recent = leader_.local.recent_transactions.find(xid);
  if (recent != nullptr && recent->details) return to_info(*recent->details, recent->at_ms);
  if (found.finished) return to_info(*found.finished);
  if (found.transaction == nullptr) return std::nullopt;

  TransactionInfo info = to_info(*found.transaction);
  phase_two_.describe(*found.transaction, info);
  if (found.transaction->state == registered::State::open) {
    info.blocked_on += "; it times out in " +
                       humanize_duration(xid.deadline_ms() - std::min(xid.deadline_ms(), leader_.clock_ms()));
  }
  if (leader_.pause.is_queued(xid)) info.blocked_on = CommitPause::blocked_on;
  return info;
}

}  // namespace vow::services
