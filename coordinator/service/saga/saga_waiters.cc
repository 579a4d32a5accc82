// Calls that wait for the outcome of a saga. The outcome of a finished saga comes from the key table, the
// recently finished sagas, or the history on disk.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/service/saga/saga_service.h"
#include "coordinator/state/saga/outputs.h"

namespace vow::services {
namespace {

SagaStatus make_status(const sagas::SagaId& id, sagas::State state, std::string reason,
                       const sagas::StepOutput& result) {
  SagaStatus status;
  status.saga = to_string(id);
  status.state = name(state);
  status.reason = std::move(reason);
  if (result.is_unusable) {
    status.__set_result_error(result.text);
  } else if (!result.text.empty()) {
    status.__set_result(result.text);
  }
  return status;
}

SagaStatus make_status(const sagas::SagaId& id, const sagas::Saga& saga) {
  return make_status(id, saga.state(), format_abort_reason(saga), saga.result());
}

// Returns the status of a finished saga, if this node has it in memory.
std::optional<SagaStatus> retained_status(const LeaderContext& leader, const sagas::SagaId& id) {
  if (const sagas::KeyTable::Entry* const keyed = leader.machine.keys().find(id)) {
    // The detail is the result of a completed saga, and otherwise the reason.
    if (keyed->outcome != sagas::State::completed) return make_status(id, keyed->outcome, keyed->detail, {});
    if (keyed->is_result_unusable)
      return make_status(id, keyed->outcome, "", sagas::unusable_output(keyed->detail));
    return make_status(id, keyed->outcome, "", keyed->detail);
  }

  if (const RecentSagas::Outcome* const recent = leader.local.recent_sagas.find_outcome(id))
    return make_status(id, recent->state, recent->reason, recent->result);
  return std::nullopt;
}

// Converts a search of the history for the saga `id`. Only now is the saga's principal known, so this checks
// the caller.
Result<SagaStatus, Error> archived_status(const std::string& id, const wire::SearchHistoryResponse& found,
                                          const RequestContext* context) {
  // Distinguish a search that ran out of time, which is worth retrying, from one that found nothing.
  const bool has_outcome = !found.sagas.empty() && !found.sagas.front().state.empty();
  if (!has_outcome && found.scanned_to_ms != 0) {
    return reject(
        Code::overloaded,
        fmt::format("the search of the history for the outcome of saga {} timed out; retry later", id));
  }
  if (!has_outcome) {
    return reject(Code::unknown,
                  fmt::format("saga {0} has finished or never existed: the leader's history lacks its "
                              "outcome; `vow saga show {0}` searches all nodes",
                              id));
  }

  // Show the outcome only to a viewer or to the saga's own principal.
  const SagaInfo& info = found.sagas.front();
  const Caller* const caller = context != nullptr ? context->caller.get() : nullptr;
  const bool may_view_all = caller == nullptr || caller->has_any(bit(access::Role::viewer));
  if (!may_view_all && caller->principal != info.principal) {
    return reject(Code::forbidden,
                  fmt::format("the saga does not belong to {}; only the principal that created it may use it",
                              caller->principal));
  }

  SagaStatus status;
  status.saga = info.saga;
  status.state = info.state;
  status.reason = info.reason;
  if (info.__isset.result) status.__set_result(info.result);
  if (!info.result_error.empty()) status.__set_result_error(info.result_error);
  return status;
}

}  // namespace

void SagaService::await_saga(const sagas::SagaId& id, std::uint32_t wait_ms, SagaStatusCallback done) {
  if (const sagas::Saga* const saga = leader_.machine.sagas().find(id)) {
    if (wait_ms == 0) return done(make_status(id, *saga));
    waiters_[id].push_back({leader_.monotonic_ms() + wait_ms, std::move(done)});
    return;
  }

  if (auto status = retained_status(leader_, id)) return done(*std::move(status));
  if (auto error = check_has_finished(id)) return done(Failure{*std::move(error)});

  // The saga has finished, and only the history may still have its outcome.
  wire::SearchHistoryRequest search;
  search.__set_id(to_string(id));
  search.__set_kind(wire::HistoryKind::saga);

  // The search may outlive the term.
  auto respond = [text = search.id, done](const Result<wire::SearchHistoryResponse, Error>& found) {
    if (!found) return done(Failure{found.error()});
    done(archived_status(text, *found, done.context()));
  };
  leader_.history.search(search, with_context(done.context(), std::move(respond)));
}

void SagaService::notify_waiters(const sagas::SagaId& id, const sagas::Saga& saga) {
  const auto it = waiters_.find(id);
  if (it == waiters_.end()) return;

  std::vector<Waiter>& pending = it->second;
  const auto first = std::stable_partition(pending.begin(), pending.end(), [&](const Waiter& entry) {
    return !entry.is_over(leader_.monotonic_ms()) && !saga.is_finished();
  });
  std::vector<Waiter> satisfied(std::make_move_iterator(first), std::make_move_iterator(pending.end()));
  pending.erase(first, pending.end());

  if (pending.capacity() > 4 * pending.size()) pending.shrink_to_fit();
  if (pending.empty()) waiters_.erase(it);

  for (const Waiter& entry : satisfied) entry.done(make_status(id, saga));
}

void SagaService::shutdown() {
  runs_.shutdown();
  for (const auto& [id, waiters] : std::exchange(waiters_, {})) {
    for (const Waiter& entry : waiters)
      entry.done(reject(Code::not_ready, "leadership was lost; retry the request"));
  }
}

void SagaService::expire_waiters() {
  const auto is_over = [&](const Waiter& entry) { return entry.is_over(leader_.monotonic_ms()); };

  // notify_waiters() changes waiters_, so collect the sagas first.
  std::vector<sagas::SagaId> expired;
  for (const auto& [id, waiters] : waiters_) {
    if (std::any_of(waiters.begin(), waiters.end(), is_over)) expired.push_back(id);
    if (expired.size() == max_waits_ended_per_tick) break;
  }
  for (const sagas::SagaId& id : expired) notify_waiters(id, *leader_.machine.sagas().find(id));
}

std::optional<Error> SagaService::check_has_finished(const sagas::SagaId& id) {
  using txn::Verdict;
  if (id.xid.is_registered()) {
    return Error{
        Code::not_found, "the saga never started, because a registered transaction starts no sagas", {}};
  }

  // An idempotency key is recorded when its saga starts, and outlives the saga. The caller has checked that
  // the saga is not running, so a key means that it has finished.
  if (leader_.machine.keys().find(id) != nullptr) return std::nullopt;

  // After a restore, a saga may be missing from the state although it has not finished, so report it as
  // unknown. There are two exceptions: with `not_leader`, this node may only be out of date, and with
  // `rolled_back`, an operator has declared that the transaction did not commit.
  const Verdict verdict = transactions_.peek_outcome(id.xid).verdict;
  const std::string saga = to_string(id);
  const bool may_be_lost = verdict != Verdict::not_leader && verdict != Verdict::rolled_back;
  if (may_be_lost && leader_.machine.decisions().is_history_lost(id.xid)) {
    return Error{Code::unknown,
                 fmt::format("the history of saga {} was lost, so its steps may have run in part; see `vow "
                             "explain VOW-2117`",
                             saga),
                 {}};
  }

  if (id.is_follow_up()) {
    const sagas::SagaId parent{id.xid, id.index - sagas::max_sagas_per_transaction};
    if (is_running(parent)) {
      return Error{
          Code::not_ready, fmt::format("saga {} starts when its parent has finished; retry later", saga), {}};
    }
  }

  // A saga starts with the commit of its transaction, so one that is no longer running has finished.
  if (verdict == Verdict::committed || verdict == Verdict::forgotten) return std::nullopt;

  const bool will_never_commit = verdict == Verdict::rolled_back || verdict == Verdict::wrong_cluster ||
                                 verdict == Verdict::nothing_to_commit;
  if (will_never_commit) {
    return Error{Code::not_found,
                 fmt::format("saga {} never started because its transaction did not commit", saga),
                 {}};
  }
  return Error{Code::not_ready,
               fmt::format("the transaction that starts saga {} is not decided yet; retry later", saga),
               {}};
}

}  // namespace vow::services
