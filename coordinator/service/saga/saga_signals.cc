// The signal calls of SagaStarter. The state of a saga (state/saga/saga.h) decides the effect of a signal.
#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/strings.h"
#include "coordinator/service/saga/saga_starter.h"

namespace vow::services {
namespace {

Result<wire::SignalResponse, Error> signal_response(const sagas::SagaId& id, const std::string& signal_name,
                                                    sagas::SignalResult result) {
  wire::SignalResponse response;
  response.saga = to_string(id);

  switch (result) {
    case sagas::SignalResult::accepted:
      response.result = wire::SignalResult::accepted;
      break;
    case sagas::SignalResult::duplicate:
      response.result = wire::SignalResult::duplicate;
      break;
    case sagas::SignalResult::timed_out:
      response.result = wire::SignalResult::timed_out;
      break;
    case sagas::SignalResult::saga_finished:
      response.result = wire::SignalResult::saga_finished;
      break;
    case sagas::SignalResult::unexpected:
      return reject(Code::invalid,
                    fmt::format("no step of saga {0} waits for the signal {1}; `vow saga show {0}` "
                                "lists its steps",
                                response.saga, vow::quoted(signal_name)));
    case sagas::SignalResult::too_many:
      return reject(Code::overloaded,
                    fmt::format("saga {} already keeps {} signals for which no step waits yet; retry later",
                                response.saga, sagas::Saga::max_early_signals));
    case sagas::SignalResult::too_large:
      return reject(
          Code::invalid,
          fmt::format(
              "the outputs and signals of saga {} would exceed the limit of {} bytes; send a smaller body",
              response.saga, sagas::Saga::max_received_bytes));
  }
  return response;
}

// A deposed leader lacks the newest keys, so the rejection waits until the leadership is confirmed.
void reject_unknown_key(node::Node& local_node, const SignalRequest& request,
                        Callback<wire::SignalResponse> done) {
  const std::string message = fmt::format(
      "no saga named {} has this key{}: the saga has not started, or its key has expired",
      vow::quoted(request.saga_name), request.principal.empty() ? "" : " for " + request.principal);

  local_node.read([message, respond = std::move(done)](std::optional<raft::RejectReason> rejection) {
    if (rejection) return respond(reject(Code::not_ready, "leadership is not confirmed; retry the request"));
    respond(reject(Code::not_found, message));
  });
}

}  // namespace

void SagaStarter::signal_saga(SignalRequest request, Callback<wire::SignalResponse> done) {
  // Find the saga by its idempotency key, unless the request has its id.
  if (!request.saga) {
    const sagas::KeyTable::Entry* const keyed =
        leader_.machine.keys().find(request.principal, request.key_hash);
    if (keyed == nullptr) {
      if (auto error = check_key_owner(request.key_owner, /*is_generated=*/false))
        return done(Failure{*std::move(error)});
      reject_unknown_key(leader_.node, request, std::move(done));
      return;
    }
    request.saga = keyed->saga;
  }

  // Respond without a record if the signal would have no effect.
  const sagas::SagaId id = *request.saga;
  const sagas::Saga* const saga = leader_.machine.sagas().find(id);
  if (saga == nullptr) {
    if (auto error = sagas_.check_has_finished(id)) return done(Failure{*std::move(error)});
    return done(signal_response(id, request.name, sagas::SignalResult::saga_finished));
  }
  const sagas::SignalResult expected = saga->check_signal(request.name, request.body.size());
  if (expected != sagas::SignalResult::accepted) return done(signal_response(id, request.name, expected));

  // If the same signal is already proposed, wait for its result instead of proposing a second record.
  if (const auto it = signals_.find({id, request.name}); it != signals_.end()) {
    it->second.calls.push_back({.is_proposer = false, .done = std::move(done)});
    return;
  }

  if (auto error = leader_.ledger.admit_saga_work(saga->definition().principal))
    return done(Failure{*std::move(error)});
  if (auto error = leader_.ledger.admit_output(id, request.body.size()))
    return done(Failure{*std::move(error)});

  // Propose the signal, and respond only once it is applied. A leader change could otherwise lose a signal
  // that was reported as accepted.
  Account* const proposer = leader_.ledger.caller_account(done.context());
  PendingSignal& pending = signals_[{id, request.name}];
  pending.body = request.body;
  if (VOW_INJECTED_BUG(signal_accepted_before_apply)) {
    done(signal_response(id, request.name, expected));
  } else {
    pending.calls.push_back({.is_proposer = true, .done = std::move(done)});
  }
  leader_.propose(machine::Command(sagas::SignalSaga{id, std::move(request.name), std::move(request.body),
                                                     leader_.clock_ms()}),
                  proposer);
}

void SagaStarter::on_signal_applied(const sagas::SignalSaga& record) {
  using sagas::SignalResult;
  const auto it = signals_.find({record.saga, record.name});
  if (it == signals_.end()) return;

  // A record that this node proposed in an earlier term may reach the log in this one.
  const SignalResult result = leader_.machine.signal_result();
  const bool is_pending_record = it->second.body == record.body;
  if (!is_pending_record && result != SignalResult::accepted) return;

  // Only the call whose body was stored is accepted. The others are its duplicates.
  const auto applied = signals_.extract(it);
  for (const SignalCall& call : applied.mapped().calls) {
    const bool is_own_record = call.is_proposer && is_pending_record;
    const bool has_lost = result == SignalResult::accepted && !is_own_record;
    call.done(signal_response(record.saga, record.name, has_lost ? SignalResult::duplicate : result));
  }
}

void SagaStarter::abandon_signals(bool is_all) {
  const auto keeps_waiting = [&](const SignalCall& call) { return !is_all && !call.done.is_cancelled(); };

  // An entry stays even without calls, because its record is still in flight.
  std::vector<SignalCall> abandoned;
  for (auto& [key, pending] : signals_) {
    const auto first = std::partition(pending.calls.begin(), pending.calls.end(), keeps_waiting);
    std::move(first, pending.calls.end(), std::back_inserter(abandoned));
    pending.calls.erase(first, pending.calls.end());
  }

  for (const SignalCall& call : abandoned)
    call.done(reject(Code::unknown, "the signal may or may not take effect; retry the request"));
}

}  // namespace vow::services
