// The requests of participants: registrations with their lock waits, votes, updates and lock queries.
#include <algorithm>
#include <bit>
#include <span>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "common/base/strings.h"
#include "coordinator/service/registered/registered_service.h"
#include "coordinator/service/registered/registered_view.h"
#include "coordinator/service/types/routes.h"

namespace vow::services {
namespace {

wire::BranchResponse branch_response(wire::BranchResult::type result, std::string message = {}) {
  wire::BranchResponse response;
  response.result = result;
  response.message = std::move(message);
  return response;
}

std::vector<registered::RowHash> to_rows(const std::string& bytes) {
  std::vector<registered::RowHash> rows(bytes.size() / sizeof(registered::RowHash));
  ByteReader in(bytes);
  for (registered::RowHash& row : rows) row = {in.u64(), in.u64()};
  return rows;
}

registered::Protocol to_protocol(wire::BranchProtocol::type protocol) {
  if (protocol == wire::BranchProtocol::at) return registered::Protocol::at;
  if (protocol == wire::BranchProtocol::tcc) return registered::Protocol::tcc;
  if (protocol == wire::BranchProtocol::saga_annotation) return registered::Protocol::saga_annotation;
  return registered::Protocol::xa;
}

registered::Withdrawal to_withdrawal(wire::PhaseOne::type phase_one) {
  if (phase_one == wire::PhaseOne::failed) return registered::Withdrawal::failed;
  if (phase_one == wire::PhaseOne::read_only) return registered::Withdrawal::read_only;
  return registered::Withdrawal::none;
}

// Moves the conflicting row to the front, so that checking a waiting request again is cheap.
std::optional<registered::Holder> find_first_conflict(const registered::Table& table,
                                                      registered::Register& record) {
  for (registered::RowHash& row : record.row_hashes) {
    const auto holder = table.find_conflict(std::span<const registered::RowHash>(&row, 1), record.xid);
    if (!holder) continue;
    std::swap(row, record.row_hashes.front());
    return holder;
  }
  return std::nullopt;
}

Error limit_exceeded(std::string_view subject, std::size_t size, std::size_t max, std::string_view setting) {
  return {Code::invalid,
          fmt::format("{} {}, which exceeds the limit of {} ({})", subject, size, max, setting),
          {}};
}

Failure<Error> rows_unknown() {
  return reject(
      Code::invalid,
      "the cluster was restored from a backup and may have lost row locks, so it rejects AT branches and "
      "lock queries until an admin finishes the recovery (`vow recover`)");
}

}  // namespace

void RegisteredService::register_branch(const wire::RegisterBranchRequest& request,
                                        Callback<wire::BranchResponse> done) {
  if (!request.rows.empty()) {
    if (auto error = leader_.check_home("global row locks")) return done(Failure{*std::move(error)});
  }

  registered::Register record{.xid = *txn::parse_xid(request.xid),
                              .branch_id = static_cast<std::uint64_t>(request.branch_id),
                              .protocol = to_protocol(request.protocol),
                              .resource = request.resource,
                              .application = request.application,
                              .connection_id = static_cast<std::uint64_t>(request.connection_id),
                              .data = request.data,
                              .row_hashes = to_rows(request.rows),
                              .row_summary = request.row_summary};

  // Pace only a new branch with many rows. The rows of a branch that is already registered are ignored, and
  // its retry must not fail.
  const std::size_t rows = record.row_hashes.size();
  const registered::Transaction* const entry =
      rows > RowPacer::max_unpaced_rows ? table().find(record.xid) : nullptr;
  if (entry == nullptr || entry->find(record.branch_id) != nullptr) {
    admit(std::move(record), request.may_wait, std::move(done));
    return;
  }

  auto run = [this, record = std::move(record),
              may_wait = request.may_wait](Callback<wire::BranchResponse> respond) mutable {
    admit(std::move(record), may_wait, std::move(respond));
  };
  pacer_.add({std::move(done), std::move(run)}, rows * RowPacer::register_row_us, leader_.monotonic_ms());
}

std::optional<Error> RegisteredService::check_limits(const registered::Transaction& entry,
                                                     const registered::Register& record) {
  if (record.row_hashes.size() > options_.max_rows) {
    return limit_exceeded("the number of rows of the branch is", record.row_hashes.size(), options_.max_rows,
                          "seata.max_rows");
  }
  if (record.data.size() > options_.max_data_bytes) {
    return limit_exceeded("the size of the branch data is", record.data.size(), options_.max_data_bytes,
                          "seata.max_branch_data");
  }

  // Pending branches count as registered. A retry that needs no more than its pending request is admitted.
  const std::size_t bytes = registered::memory_bytes(record);
  std::size_t branches = entry.branches.size() + 1;
  std::size_t transaction_rows =
      record.row_hashes.empty() ? 0 : entry.locked_rows() + record.row_hashes.size();
  if (const auto pending = pending_branches_.find(entry.xid); pending != pending_branches_.end()) {
    const auto earlier = pending->second.find(record.branch_id);
    const bool is_charged = earlier != pending->second.end() && bytes <= earlier->second.bytes.amount() &&
                            record.row_hashes.size() <= earlier->second.rows.amount();
    if (is_charged) return std::nullopt;

    for (const auto& [branch_id, other] : pending->second) {
      if (branch_id == record.branch_id) continue;
      ++branches;
      transaction_rows += other.rows.amount();
    }
  }
  if (!record.row_hashes.empty() && transaction_rows > options_.max_transaction_rows) {
    return limit_exceeded("the number of rows of the transaction would be", transaction_rows,
                          options_.max_transaction_rows, "this limit is fixed; use smaller transactions");
  }
  if (branches > options_.max_branches) {
    return limit_exceeded("the number of branches would be", branches, options_.max_branches,
                          "seata.max_branches");
  }

  const Account& account = account_of(entry);
  if (const std::size_t rows = record.row_hashes.size(); rows > 0) {
    if (auto error = leader_.ledger.admit(Limit::locked_rows, &account, rows)) return error;
  }
  return leader_.ledger.admit_registered(account, bytes);
}

Account& RegisteredService::account_of(const registered::Transaction& entry) {
  return leader_.ledger.registered_account(registered::account_of(entry.principal, entry.application));
}

void RegisteredService::admit(registered::Register record, bool may_wait,
                              Callback<wire::BranchResponse> done) {
  const registered::Transaction* const entry = table().find(record.xid);
  if (entry == nullptr) return done(not_open(record.xid));

  // A retry is still proposed, because a deposed leader cannot know that the transaction is open. It adds
  // nothing, so no limit applies.
  if (entry->find(record.branch_id) != nullptr) {
    record.row_hashes.clear();
    record.data.clear();
    try_register({.arrival = ++arrivals_, .record = std::move(record), .done = std::move(done)});
    return;
  }

  if (entry->state != registered::State::open) return done(not_open(record.xid));
  if (record.protocol == registered::Protocol::at && leader_.machine.restore_info().is_recovering)
    return done(rows_unknown());
  if (auto error = check_limits(*entry, record)) return done(Failure{*std::move(error)});

  Callback<wire::BranchResponse> respond = track_pending(*entry, record, std::move(done));
  try_register({.arrival = ++arrivals_,
                .record = std::move(record),
                .wait_until_ms = may_wait ? leader_.monotonic_ms() + options_.lock_wait_ms : 0,
                .done = std::move(respond)});
}

Callback<wire::BranchResponse> RegisteredService::track_pending(const registered::Transaction& entry,
                                                                const registered::Register& record,
                                                                Callback<wire::BranchResponse> done) {
  PendingBranch& pending = pending_branches_[record.xid][record.branch_id];
  const std::size_t bytes = std::max(pending.bytes.amount(), registered::memory_bytes(record));
  const std::size_t rows = std::max(pending.rows.amount(), record.row_hashes.size());

  Account& account = account_of(entry);
  ++pending.requests;
  pending.bytes = leader_.ledger.charge(Limit::registered, &account, bytes);
  pending.rows = leader_.ledger.charge(Limit::locked_rows, &account, rows);

  const RequestContext* const context = done.context();
  return with_context(context, [this, xid = record.xid, branch_id = record.branch_id,
                                done = std::move(done)](BranchResult result) {
    std::map<std::uint64_t, PendingBranch>& branches = pending_branches_.at(xid);
    std::size_t& requests = branches.at(branch_id).requests;
    --requests;
    if (requests == 0) branches.erase(branch_id);
    if (branches.empty()) pending_branches_.erase(xid);

    done(std::move(result));
  });
}

bool RegisteredService::try_register(Registration request) {
  const registered::Transaction* const entry = table().find(request.record.xid);
  const bool is_known = entry != nullptr && entry->find(request.record.branch_id) != nullptr;
  if (!is_known && (entry == nullptr || entry->state != registered::State::open)) {
    request.done(not_open(request.record.xid));
    return false;
  }

  const auto holder = is_known ? std::nullopt : find_first_conflict(table(), request.record);
  if (holder) {
    wait_or_reject(std::move(request), *holder);
    return false;
  }

  if (VOW_INJECTED_BUG(registered_responds_before_apply))
    std::exchange(request.done, [](const BranchResult&) {})(branch_response(wire::BranchResult::ok));

  request.record.timestamp_ms = leader_.clock_ms();
  registered::Record record(std::move(request.record));
  Account* const proposer = leader_.ledger.caller_account(request.done.context());
  proposals_.propose(std::move(record), proposer,
                     [this, request = std::move(request)](registered::Record applied,
                                                          std::optional<registered::Result> result) mutable {
                       if (!result) return request.done(leadership_lost());
                       request.record = std::get<registered::Register>(std::move(applied));
                       on_registered(std::move(request), *result);
                     });
  return true;
}

void RegisteredService::on_registered(Registration request, registered::Result result) {
  if (result == registered::Result::applied || result == registered::Result::duplicate)
    return request.done(branch_response(wire::BranchResult::ok));
  if (result == registered::Result::recovering) return request.done(rows_unknown());
  if (result == registered::Result::mismatch) {
    return request.done(
        branch_response(wire::BranchResult::not_open, "another branch has the same id or name"));
  }
  if (result != registered::Result::conflict) return request.done(not_open(request.record.xid));

  // A record ahead of this one in the log has locked one of the rows.
  const auto holder = find_first_conflict(table(), request.record);
  wait_or_reject(std::move(request), holder.value_or(table().effect().holder));
}

// The client waits while it holds the database's own lock on the row, which a holder that is rolling back
// needs.
void RegisteredService::wait_or_reject(Registration request, const registered::Holder& holder) {
  const bool is_rolling_back = table().find(holder.xid)->state == registered::State::rolling_back;
  const bool is_deadlock = !is_rolling_back && waits_.closes_cycle(request.record.xid, holder.xid);
  if (is_rolling_back || is_deadlock || leader_.monotonic_ms() >= request.wait_until_ms) {
    ++counters_.lock_conflicts;
    return request.done(conflict(holder, is_deadlock));
  }

  if (!request.has_waited) ++counters_.lock_waits;
  request.has_waited = true;
  waits_.add(std::move(request), holder.xid);
}

void RegisteredService::wake(const txn::Xid& holder) {
  if (waits_.size() > 0) changed_holders_.insert(holder);
}

void RegisteredService::resume_requests() {
  if (!changed_holders_.empty()) {
    for (const txn::Xid& holder : std::exchange(changed_holders_, {})) retry_waiters(holder);
  }
  pacer_.run_due(leader_.monotonic_ms());
}

// Only the oldest request for a row is proposed. The others would waste a record each, so they wait for its
// result.
void RegisteredService::retry_waiters(const txn::Xid& holder) {
  std::map<registered::RowHash, txn::Xid> claimed;
  for (Registration& request : waits_.take(holder)) {
    const registered::RowHash row = request.record.row_hashes.front();
    const txn::Xid xid = request.record.xid;
    const auto claim = claimed.find(row);
    if (claim != claimed.end() && claim->second != xid) {
      waits_.add(std::move(request), claim->second);
      continue;
    }

    const bool is_proposed = try_register(std::move(request));
    if (is_proposed) claimed.emplace(row, xid);
  }
}

wire::BranchResponse RegisteredService::conflict(const registered::Holder& holder, bool is_deadlock) const {
  const registered::Transaction& entry = *table().find(holder.xid);
  const registered::Branch& branch = *entry.find(holder.branch_id);

  wire::BranchResponse response;
  if (is_deadlock)
    response.result = wire::BranchResult::deadlock;
  else if (entry.state == registered::State::rolling_back)
    response.result = wire::BranchResult::holder_rolling_back;
  else
    response.result = wire::BranchResult::locked;

  response.holder = to_string(holder.xid);
  response.message =
      fmt::format("{}: a row is locked by transaction {} ({}, {}), whose branch in {} holds {}",
                  is_deadlock ? "deadlock" : "global lock conflict", response.holder, vow::quoted(entry.name),
                  state_name(entry.state), vow::quoted(branch.application), vow::quoted(branch.row_summary));
  return response;
}

RegisteredService::BranchResult RegisteredService::not_open(const txn::Xid& xid) {
  const auto describe = [&](wire::BranchResult::type result, std::string_view state) {
    return branch_response(result, fmt::format("transaction {} {}", to_string(xid), state));
  };
  if (!xid.is_registered()) {
    return describe(wire::BranchResult::not_found,
                    "is a native transaction, which accepts no branches of Seata clients; begin it with the "
                    "option `registered` of Vow's SDK");
  }

  const txn::Response response = outcome(xid);
  if (response.verdict == txn::Verdict::not_leader) return Failure{to_status(xid, response).error()};
  if (response.verdict == txn::Verdict::open)
    return describe(wire::BranchResult::not_open, "has passed its deadline");
  if (response.verdict == txn::Verdict::committed)
    return describe(wire::BranchResult::not_open, "is already committed");

  const std::string reason =
      response.reason == txn::Reason::none ? "" : fmt::format(" ({})", txn::name(response.reason));
  if (response.verdict == txn::Verdict::rolled_back)
    return describe(wire::BranchResult::not_open, "is rolled back" + reason);

  // An entry with none of these outcomes was open in a backup.
  if (table().find(xid) != nullptr) {
    return describe(wire::BranchResult::not_open,
                    "is in doubt, because the cluster was restored from a backup");
  }
  return describe(wire::BranchResult::not_found,
                  fmt::format("is not known: {}{}", txn::name(response.verdict), reason));
}

void RegisteredService::register_vote(const txn::Vote& vote, OutcomeCallback done) {
  const txn::Preparation& preparation = vote.preparation;
  if (preparation.branch.is_saga_step())
    return done({txn::Verdict::invalid, txn::Reason::reserved_branch_name});
  if (vote.enlistment != 0) return done(not_for_registered);

  // Only a prepared vote for an open transaction adds a branch.
  const txn::Response current = replicated_outcome(vote.xid, preparation);
  if (current.verdict != txn::Verdict::open) return done(current);
  if (vote.vote_kind == txn::VoteKind::refused)
    return refuse(vote, txn::Reason::vote_refused, std::move(done));
  if (vote.vote_kind == txn::VoteKind::read_only) return done({txn::Verdict::accepted});

  // A repeated vote has the same id, which exempts it from the limits.
  constexpr int nonce_bits = std::popcount(txn::max_nonce);
  const std::uint64_t name_bits = checksum(preparation.branch.view()) >> (nonce_bits + 1);
  registered::Register record{.xid = vote.xid,
                              .branch_id = name_bits << nonce_bits | preparation.nonce.value(),
                              .protocol = registered::Protocol::vow,
                              .resource = vote.resource,
                              .connection_id = vote.session.value(),
                              .preparation = preparation};

  const registered::Transaction* const entry = table().find(vote.xid);
  const bool is_repeated = entry != nullptr && entry->find(record.branch_id) != nullptr;
  if (!is_repeated && leader_.is_unserved(vote)) return refuse_unserved(vote, std::move(done));

  const RequestContext* const context = done.context();
  auto respond = [this, vote, done = std::move(done)](const BranchResult& result) {
    on_vote_registered(vote, result, done);
  };
  admit(std::move(record), /*may_wait=*/false, with_context(context, std::move(respond)));
}

// The record has the reason of any refused vote, which every release can read.
void RegisteredService::refuse_unserved(const txn::Vote& vote, OutcomeCallback done) {
  if (leader_.awaits_sessions()) return done({txn::Verdict::unknown});

  const RequestContext* const context = done.context();
  auto respond = [done = std::move(done)](const txn::Response& response) {
    const bool has_won = response.reason == txn::Reason::vote_refused;
    done(has_won ? txn::Response{response.verdict, txn::Reason::resource_unserved, response.unfinished}
                 : response);
  };
  refuse(vote, txn::Reason::vote_refused, with_context(context, std::move(respond)));
}

// No commit request lists the branches, so a vote that can never be registered must roll the transaction
// back.
void RegisteredService::on_vote_registered(const txn::Vote& vote, const BranchResult& result,
                                           const OutcomeCallback& done) {
  if (!result && result.error().code == Code::overloaded)
    return done({txn::Verdict::overloaded, txn::Reason::state_quota_full});
  if (!result && result.error().code != Code::invalid) return done({txn::Verdict::unknown});

  const txn::Response current = replicated_outcome(vote.xid, vote.preparation);
  if (current.verdict != txn::Verdict::open) return done(current);
  if (!result) return refuse(vote, txn::Reason::too_many_branches, done);
  if (result->result == wire::BranchResult::ok) return done({txn::Verdict::accepted});

  const bool is_expired = leader_.machine.decisions().is_expired(vote.xid);
  refuse(vote, is_expired ? txn::Reason::deadline_exceeded : txn::Reason::vote_mismatch, done);
}

void RegisteredService::refuse(const txn::Vote& vote, txn::Reason reason, OutcomeCallback done) {
  const RequestContext* const context = done.context();
  auto respond = [this, vote, done = std::move(done)](const txn::Response& response) {
    // A commit may have won, with or without this preparation.
    const bool has_committed = response.verdict == txn::Verdict::committed;
    done(has_committed ? replicated_outcome(vote.xid, vote.preparation) : response);
  };

  registered::Conclude record{
      .xid = vote.xid,
      .reason = reason,
      .message = fmt::format("branch {} of {}", vote.preparation.branch.view(), vote.resource)};
  request_conclusion(std::move(record), /*wait_finished_ms=*/0, with_context(context, std::move(respond)));
}

void RegisteredService::update_branch(const wire::UpdateBranchRequest& request,
                                      Callback<wire::BranchResponse> done) {
  registered::UpdateBranch record{.timestamp_ms = leader_.clock_ms(),
                                  .xid = *txn::parse_xid(request.xid),
                                  .branch_id = static_cast<std::uint64_t>(request.branch_id),
                                  .withdrawal = to_withdrawal(request.phase_one)};

  const registered::Transaction* const entry = table().find(record.xid);
  const registered::Branch* const branch = entry != nullptr ? entry->find(record.branch_id) : nullptr;
  // Confirm the leadership before reporting the branch as unknown, because a newer leader may have registered
  // it.
  if (branch == nullptr)
    return leader_.read_confirmed(std::move(done), [this, record] { return unknown_branch(record); });

  // Only an XA branch can be withdrawn, and an update without any effect needs no record.
  if (branch->protocol != registered::Protocol::xa) record.withdrawal = registered::Withdrawal::none;
  if (request.__isset.data) record.data = request.data;
  if (!record.data && record.withdrawal == registered::Withdrawal::none)
    return done(branch_response(wire::BranchResult::ok));
  if (request.data.size() > options_.max_data_bytes) {
    return done(Failure{limit_exceeded("the size of the branch data is", request.data.size(),
                                       options_.max_data_bytes, "seata.max_branch_data")});
  }

  // Data passes through the log, which is the caller's share, and needs the initiator's quota if it grows.
  Ledger& ledger = leader_.ledger;
  Account* const proposer = ledger.caller_account(done.context());
  Account& account = account_of(*entry);
  std::optional<Error> error = ledger.admit_proposal(proposer, request.data.size());
  if (!error && request.data.size() > branch->data.size())
    error = ledger.admit_registered(account, request.data.size());

  // No quota may block a withdrawal, so it loses its data instead. An XA branch needs none to finish.
  if (error && record.withdrawal == registered::Withdrawal::none) return done(Failure{*std::move(error)});
  if (error) record.data.reset();
  const std::size_t bytes = record.data ? record.data->size() : 0;

  auto on_applied = [this, done = std::move(done)](const registered::Record& applied,
                                                   std::optional<registered::Result> result) {
    if (!result) return done(leadership_lost());
    done(on_updated(std::get<registered::UpdateBranch>(applied), *result));
  };
  proposals_.propose(std::move(record), proposer, std::move(on_applied),
                     ledger.charge(Limit::registered, &account, bytes));
}

RegisteredService::BranchResult RegisteredService::on_updated(const registered::UpdateBranch& update,
                                                              registered::Result result) {
  const registered::Transaction* const entry = table().find(update.xid);
  const registered::Branch* const branch = entry != nullptr ? entry->find(update.branch_id) : nullptr;
  if (branch == nullptr) return unknown_branch(update);

  if (branch->failed_after_commit) {
    phase_two_.add_incident({.kind = BranchProblem::Kind::failed_after_commit,
                             .xid = update.xid,
                             .branch_id = update.branch_id,
                             .resource = branch->resource,
                             .is_commit = true});
  } else if (result == registered::Result::concluded) {
    phase_two_.on_late_withdrawal(*entry, update.branch_id);
  }

  const bool is_stored = result == registered::Result::applied || result == registered::Result::duplicate;
  return is_stored ? BranchResult(branch_response(wire::BranchResult::ok)) : not_open(update.xid);
}

RegisteredService::BranchResult RegisteredService::unknown_branch(const registered::UpdateBranch& update) {
  if (const registered::Transaction* const entry = table().find(update.xid)) {
    if (entry->find(update.branch_id) != nullptr)
      return reject(Code::not_ready, "the branch was registered concurrently; retry the request");
    return branch_response(
        wire::BranchResult::not_found,
        fmt::format("transaction {} has no branch {}", to_string(update.xid), update.branch_id));
  }

  // A failure can arrive even after the transaction has finished.
  const std::optional<registered::Finished> finished = table().finished().find(update.xid);
  const bool failed_after_commit = finished && finished->committed &&
                                   update.withdrawal == registered::Withdrawal::failed &&
                                   std::ranges::count(finished->branch_ids, update.branch_id) > 0;
  if (failed_after_commit) {
    phase_two_.add_incident({.kind = BranchProblem::Kind::failed_after_commit,
                             .xid = update.xid,
                             .branch_id = update.branch_id,
                             .is_commit = true});
  }
  return not_open(update.xid);
}

// A deposed leader would report a row as free that its successor has locked.
void RegisteredService::query_rows(const wire::QueryRowsRequest& request,
                                   Callback<wire::BranchResponse> done) {
  if (auto error = leader_.check_home("global row locks")) return done(Failure{*std::move(error)});

  auto read = [this, xid = txn::parse_xid(request.xid).value_or(txn::Xid()),
               rows = to_rows(request.rows)]() -> BranchResult {
    if (leader_.machine.restore_info().is_recovering) return rows_unknown();
    const auto holder = table().find_conflict(rows, xid);
    return holder ? conflict(*holder) : branch_response(wire::BranchResult::ok);
  };
  if (VOW_INJECTED_BUG(lock_query_not_linearizable)) return done(read());

  const std::size_t count = request.rows.size() / sizeof(registered::RowHash);
  if (count <= RowPacer::max_unpaced_rows) {
    leader_.read_confirmed(std::move(done), std::move(read));
    return;
  }

  auto run = [this, read = std::move(read)](Callback<wire::BranchResponse> respond) mutable {
    leader_.read_confirmed(std::move(respond), std::move(read));
  };
  pacer_.add({std::move(done), std::move(run)}, count * RowPacer::query_row_us, leader_.monotonic_ms());
}

}  // namespace vow::services
