// The client's calls for defining, starting, awaiting and signaling sagas.
#include <algorithm>
#include <type_traits>
#include <utility>

#include <fmt/format.h>

#include "common/base/backoff.h"
#include "common/types/generated_key.h"
#include "common/types/wire_states.h"
#include "participant-sdk/cpp/core/client_core.h"
#include "participant-sdk/cpp/saga/start_request.h"
#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/support/trace_span.h"
#include "participant-sdk/cpp/support/work_scope.h"

#include "vow/client.h"

namespace vow {
namespace {

constexpr BackoffOptions saga_backoff{.first_ms = 50, .cap_ms = 2'000};
// The long-poll duration of one request.
constexpr std::chrono::milliseconds saga_long_poll{10'000};
// Half of the time for which the coordinator keeps every idempotency key.
constexpr std::chrono::minutes saga_retry_limit{5};
// The time after which a start that no cluster can have accepted is placed again.
constexpr std::chrono::milliseconds saga_placement_interval{500};

std::int32_t long_poll_ms(const sdk::ClientCore& core, sdk::Instant until) {
  const auto remaining = std::chrono::ceil<std::chrono::milliseconds>(until - core.clock().now());
  return static_cast<std::int32_t>(
      std::clamp(remaining, std::chrono::milliseconds(0), saga_long_poll).count());
}

// The limits and the target of a request with its retries.
struct SagaRequest {
  std::string id;  // the saga's ID, if it is known
  sdk::Instant until;
  std::stop_token stop;
  bool is_query = false;             // `unknown` then means that the outcome is not retained
  const std::string* key = nullptr;  // the key of the last attempt of a start
  sdk::Target target = sdk::Target::of(id);
};

bool may_have_taken_effect(const rpc::CallError& cause) {
  using Kind = rpc::CallFailure::Kind;
  if (const wire::Error* const failure = cause.server_error()) {
    return failure->code == wire::ErrorCode::unknown;
  }
  return cause.failure()->kind != Kind::unsent && cause.failure()->kind != Kind::rejected;
}

bool is_transient_saga_error(const SagaRequest& request, const wire::Error* failure) {
  using Code = wire::ErrorCode;
  if (failure == nullptr) return true;
  if (failure->code == Code::unknown) return !request.is_query;
  return failure->code == Code::not_leader || failure->code == Code::not_ready ||
         failure->code == Code::overloaded;
}

outcome_unknown unknown_saga_outcome(const SagaRequest& request, const std::string& cause) {
  return request.key == nullptr ? sdk::saga_in_doubt(request.id, cause)
                                : sdk::saga_start_in_doubt(request.id, *request.key, cause);
}

template <class Response>
struct SagaAttempts {
  std::optional<rpc::CallResult<Response>> result{};  // the last attempt's result
  sdk::CoordinatorSession* session = nullptr;         // null if no cluster was usable
  std::uint32_t sent = 0;
  std::uint32_t settled = 0;  // the effect of a settled attempt is known
  bool is_final = false;
};

// Calls `method(connection, timeout, done)` on one cluster, until the result is final or `until` has passed.
template <class Response>
void attempt_saga_request(sdk::ClientCore& core, const SagaRequest& request, const auto& method,
                          sdk::Instant until, sdk::OnOutage on_outage, SagaAttempts<Response>& attempts) {
  using Retry = sdk::CoordinatorSession::Retry;
  const auto send = [&](sdk::Connection& connection, const rpc::Done<Response>& done) {
    if (core.clock().now() > request.until) return false;
    ++attempts.sent;
    method(connection, core.options().call_timeout, done);
    return true;
  };

  const auto next_attempt = [&](const rpc::CallResult<Response>& attempt) -> std::optional<Retry> {
    if (attempt.ok() || !may_have_taken_effect(attempt.error())) ++attempts.settled;
    attempts.is_final = attempt.ok() || !is_transient_saga_error(request, attempt.error().server_error());
    if (attempts.is_final) return std::nullopt;

    const std::uint64_t half_ms = max_backoff_ms(saga_backoff, attempts.sent) / 2;
    const std::chrono::milliseconds delay(static_cast<std::int64_t>(half_ms + core.random_below(half_ms)));
    const wire::Error* const rejection = attempt.error().server_error();
    if (rejection == nullptr) return Retry{.reconnect = true, .delay = delay};
    if (rejection->code == wire::ErrorCode::overloaded) attempts.session->mark_overloaded();
    return Retry{.reconnect = rejection->code == wire::ErrorCode::not_leader,
                 .leader = rejection->leader,
                 .delay = delay};
  };

  attempts.result =
      attempts.session->template call_leader<Response>(send, next_attempt, until, request.stop, on_outage);
}

// A start that may have arrived stays on its cluster, because only that cluster can detect the duplicate.
template <class Response>
SagaAttempts<Response> route_saga_request(sdk::ClientCore& core, const SagaRequest& request,
                                          const auto& method) {
  sdk::Clusters& clusters = core.clusters();
  const sdk::Target& target = request.target;
  if (!clusters.await_connection(target, request.stop)) clusters.throw_if_denied(target, "the saga request");

  // The caller of a query has chosen how long to wait, whatever keeps the saga from finishing.
  const sdk::OnOutage on_outage = request.is_query ? sdk::OnOutage::wait : sdk::OnOutage::fail;
  const bool is_fixed = !clusters.has_several() || target.cluster_id || target.home;
  SagaAttempts<Response> attempts;
  const auto is_over = [&] {
    return attempts.is_final || request.stop.stop_requested() || core.clock().now() >= request.until;
  };

  // Choose a cluster again after a short time, for as long as no attempt can have taken effect.
  do {
    attempts.session = clusters.resolve(target, request.until, request.stop, on_outage);
    if (attempts.session == nullptr) return attempts;

    const sdk::Instant until = is_fixed ? request.until : core.clock().now() + saga_placement_interval;
    attempt_saga_request(core, request, method, until, on_outage, attempts);
  } while (!is_fixed && !is_over() && attempts.settled == attempts.sent);

  // Repeat an attempt that may have taken effect throughout an outage, so that the caller learns the result.
  if (!is_over() && attempts.settled < attempts.sent) {
    attempt_saga_request(core, request, method, request.until, sdk::OnOutage::wait, attempts);
  }
  return attempts;
}

// Returns the reason why the attempts ended without a final result.
template <class Response>
std::string describe_saga_failure(sdk::ClientCore& core, const SagaRequest& request,
                                  const SagaAttempts<Response>& attempts) {
  if (request.stop.stop_requested()) {
    const std::string last_error = attempts.result ? " after: " + attempts.result->error().message() : "";
    return "a stop was requested" + last_error;
  }
  if (attempts.result) return attempts.result->error().message();
  if (attempts.session != nullptr) return attempts.session->last_error();
  return core.clusters().last_error(request.target);
}

// Calls `method(connection, timeout, done)` until the leader responds. Throws misuse if it rejects the
// request, unavailable if no attempt of a start or a signal can have taken effect, and otherwise
// outcome_unknown.
template <class Response>
Response call_saga(sdk::ClientCore& core, const SagaRequest& request, const auto& method) {
  core.throw_if_forked();
  const auto attempts = route_saga_request<Response>(core, request, method);
  const auto& result = attempts.result;
  const bool is_ambiguous = attempts.settled < attempts.sent;

  if (result && result->ok()) {
    if constexpr (std::is_same_v<Response, wire::SignalResponse>) {
      if (is_ambiguous && (**result).result == wire::SignalResult::saga_finished) {
        throw sdk::saga_in_doubt((**result).saga,
                                 "it has finished, possibly through this signal, whose response was lost");
      }
    }
    return **result;
  }

  if (!result || is_transient_saga_error(request, result->error().server_error())) {
    const std::string cause = describe_saga_failure(core, request, attempts);
    if (is_ambiguous || request.is_query) throw unknown_saga_outcome(request, cause);
    throw sdk::saga_unavailable(request.id, cause);
  }

  const wire::Error& failure = *result->error().server_error();
  // Report a denial as an unknown outcome if an earlier attempt may have been accepted, because the denial
  // concerns only the last one.
  if (failure.code == wire::ErrorCode::unknown || (is_ambiguous && sdk::is_denial(&failure))) {
    throw unknown_saga_outcome(request, failure.message);
  }
  if (failure.code == wire::ErrorCode::wrong_cluster) throw sdk::home_not_configured(failure.message);
  throw sdk::saga_request_rejected(request.id, failure.message);
}

// Treats a state from a newer release as unfinished.
saga_state to_saga_state(const std::string& state) {
  switch (parse_name<wire::SagaState>(state).value_or(wire::SagaState::running)) {
    case wire::SagaState::completed:
      return saga_state::completed;
    case wire::SagaState::compensated:
      return saga_state::compensated;
    case wire::SagaState::compensating:
      return saga_state::compensating;
    case wire::SagaState::forced:
      return saga_state::forced;
    case wire::SagaState::running:
      break;
  }
  return saga_state::running;
}

saga_status to_saga_status(const std::string& id, const wire::SagaStatus& from) {
  return {.id = id,
          .state = to_saga_state(from.state),
          .result = from.result,
          .reason = from.__isset.result_error ? from.result_error : from.reason};
}

bool has_finished(const saga_status& status) {
  return status.state != saga_state::running && status.state != saga_state::compensating;
}

template <class Request>
Request signal_request(const std::string& signal, const std::string& body) {
  if (sdk::WorkScope::is_in_transaction()) {
    sdk::WorkScope::reject(sdk::commits_alone("signal a saga", "send the signal after the commit"));
  }
  if (body.size() > sdk::max_saga_request_bytes) throw sdk::saga_request_too_large("signal", body.size());

  Request request;
  request.signal = signal;
  if (!body.empty()) request.__set_body(body);
  return request;
}

signal_result to_signal_result(const wire::SignalResponse& response) {
  if (response.result == wire::SignalResult::accepted) return signal_result::accepted;
  if (response.result == wire::SignalResult::duplicate) return signal_result::duplicate;
  if (response.result == wire::SignalResult::timed_out) return signal_result::timed_out;
  return signal_result::saga_finished;
}

}  // namespace

saga_registration client::define_saga(const std::string& name, saga_function function) {
  core_->sagas().define(name, std::move(function));
  const auto undefine = [weak = std::weak_ptr<sdk::ClientCore>(core_), name](void*) {
    const auto core = weak.lock();
    if (!core || !core->is_owner_process()) return;

    core->await_pending_votes();
    core->sagas().undefine(name);
  };
  return saga_registration(std::shared_ptr<void>(nullptr, undefine));
}

saga_status client::start_saga(const std::string& saga, const std::string& input,
                               const saga_options& options) {
  if (sdk::WorkScope::is_in_transaction()) {
    sdk::WorkScope::reject(sdk::commits_alone("call client::start_saga()", "use tx::start_saga()"));
  }

  if (sdk::WorkScope::is_in_saga_function() && options.key.empty()) {
    throw sdk::bad_options(
        "cannot start a saga without a key in a saga's function: each replay would start another",
        "derive saga_options::key from saga::id()");
  }

  auto request = sdk::make_start_request<wire::StartSagaRequest>(saga, input, options);
  request.traceparent = sdk::choose_parent(core_->tracer());
  request.__isset.traceparent = !request.traceparent.empty();
  request.generated_key = options.key.empty();
  request.__set_key(options.key);
  const sdk::Target target = request.generated_key
                                 ? sdk::Target{.home = options.home, .routing_key = options.routing_key}
                                 : sdk::Target::of_key(options.key);

  const std::uint64_t high_bits = core_->random_below(UINT64_MAX);
  const std::uint64_t low_bits = core_->random_below(UINT64_MAX);
  const bool has_named_clusters = !core_->clusters().sessions().front().name().empty();
  const sdk::Instant start_time = core_->clock().now();
  const sdk::Instant wait_until = start_time + sdk::bounded(options.wait);
  const auto method = [&](sdk::Connection& leader, rpc::CallTimeout timeout, const auto& done) {
    // Generate the key for this cluster. A retry has another key only if it goes to another cluster, which
    // happens only if no earlier attempt has taken effect.
    const std::uint32_t cluster_id = has_named_clusters ? leader.xids->session().cluster_id : 0;
    if (request.generated_key) request.key = format_generated_key(cluster_id, high_bits, low_bits);
    request.wait_ms = long_poll_ms(*core_, wait_until);
    leader.client().start_saga(request, timeout + std::chrono::milliseconds(request.wait_ms), done);
  };

  const SagaRequest limits{.id = {},
                           .until = start_time + saga_retry_limit,
                           .stop = options.stop,
                           .key = &request.key,
                           .target = target};
  const auto response = call_saga<wire::SagaStatus>(*core_, limits, method);
  saga_status status = to_saga_status(response.saga, response);

  // Keep waiting for the saga, because the requested wait may be longer than one long poll.
  const auto remaining = std::chrono::floor<std::chrono::milliseconds>(wait_until - core_->clock().now());
  if (has_finished(status) || remaining.count() <= 0) return status;
  try {
    return wait_for_saga(status.id, remaining, options.stop);
  } catch (const error&) {
    return status;  // The saga has started, and the caller needs its id.
  }
}

saga_status client::wait_for_saga(const std::string& id, std::chrono::milliseconds timeout,
                                  const std::stop_token& stop) {
  const sdk::Instant until = core_->clock().now() + sdk::bounded(timeout);
  wire::AwaitSagaRequest request;
  request.saga = id;
  const auto method = [&](sdk::Connection& leader, rpc::CallTimeout call_timeout, const auto& done) {
    request.wait_ms = long_poll_ms(*core_, until);
    leader.client().await_saga(request, call_timeout + std::chrono::milliseconds(request.wait_ms), done);
  };

  while (true) {
    const sdk::Instant limit = std::max(until, core_->clock().now()) + core_->options().call_timeout;
    const SagaRequest limits{.id = id, .until = limit, .stop = stop, .is_query = true};
    const saga_status status = to_saga_status(id, call_saga<wire::SagaStatus>(*core_, limits, method));
    if (has_finished(status) || core_->clock().now() >= until) return status;
  }
}

signal_result client::signal_saga(const std::string& id, const std::string& signal, const std::string& body,
                                  const std::stop_token& stop) {
  auto request = signal_request<wire::SignalSagaRequest>(signal, body);
  request.saga = id;
  const auto method = [&](sdk::Connection& leader, rpc::CallTimeout timeout, const auto& done) {
    leader.client().signal_saga(request, timeout, done);
  };

  const SagaRequest limits{.id = id, .until = core_->clock().now() + saga_retry_limit, .stop = stop};
  return to_signal_result(call_saga<wire::SignalResponse>(*core_, limits, method));
}

signal_result client::signal_saga(const saga_key& saga, const std::string& signal, const std::string& body,
                                  const std::stop_token& stop) {
  auto request = signal_request<wire::SignalSagaByKeyRequest>(signal, body);
  request.saga_name = saga.name;
  request.key = saga.key;
  if (!saga.principal.empty()) request.__set_principal(saga.principal);
  const auto method = [&](sdk::Connection& leader, rpc::CallTimeout timeout, const auto& done) {
    leader.client().signal_saga_by_key(request, timeout, done);
  };

  const SagaRequest limits{.id = {},
                           .until = core_->clock().now() + saga_retry_limit,
                           .stop = stop,
                           .target = sdk::Target::of_key(saga.key)};
  return to_signal_result(call_saga<wire::SignalResponse>(*core_, limits, method));
}

}  // namespace vow
