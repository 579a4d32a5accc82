// Sagas that a function of this process drives. The coordinator stores them and calls the services.
#include <algorithm>
#include <cctype>
#include <exception>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/support/errors.h"
#include "participant-sdk/transaction/transaction.h"

#include "vow/saga.h"
#include "vow/tx.h"

namespace vow::sdk {
namespace {

constexpr std::chrono::milliseconds saga_retry_delay{50};
// The long-poll duration of one request.
constexpr std::chrono::milliseconds saga_wait{10'000};
// Extra time after the saga's deadline for the coordinator to report the abort.
constexpr std::chrono::milliseconds saga_grace_period{30'000};

std::optional<CoordinatorSession::Retry> retry_saga_request(const rpc::CallResult<wire::SagaStatus>& result) {
  using Code = wire::ErrorCode;
  if (result.ok()) return std::nullopt;
  const wire::Error* const failure = result.error().server_error();
  if (failure == nullptr) return CoordinatorSession::Retry{true, {}, saga_retry_delay};
  if (failure->code == Code::invalid || failure->code == Code::not_found || failure->code == Code::unknown ||
      is_denial(failure))
    return std::nullopt;
  return CoordinatorSession::Retry{failure->code == Code::not_leader || failure->code == Code::not_ready,
                                   failure->leader, saga_retry_delay};
}

// The pseudo-state of a finished saga whose result is no longer retained.
constexpr const char* state_unknown = "not known";

// Calls `send_request(connection, timeout, done)` until the leader responds. Throws outcome_unknown at
// `until`, and misuse if the request is rejected.
wire::SagaStatus call_saga(ClientCore& core, const std::string& id, const auto& send_request, Instant until,
                           const std::stop_token& stop) {
  core.throw_if_forked();
  const auto send = [&](Connection& connection, rpc::Done<wire::SagaStatus> done) {
    if (core.clock().now() >= until) return false;
    send_request(connection, core.options().call_timeout + saga_wait, std::move(done));
    return true;
  };
  const auto result = core.session().call_leader<wire::SagaStatus>(send, retry_saga_request, until, stop);
  if (!result || retry_saga_request(*result)) {
    core.throw_if_forked();
    throw saga_in_doubt(id, stop.stop_requested() ? "a stop was requested" : core.session().last_error());
  }
  if (result->ok()) return **result;
  const wire::Error& failure = *result->error().server_error();
  // An earlier attempt of the request may have been accepted.
  if (is_denial(&failure)) throw saga_in_doubt(id, failure.message);
  if (failure.code != wire::ErrorCode::unknown) throw saga_request_rejected(id, failure.message);
  wire::SagaStatus status;
  status.state = state_unknown;
  return status;
}

}  // namespace

class SagaRun {
 public:
  // `id` identifies a started saga that this process owns.
  SagaRun(ClientCore& core, std::string name, std::string id, const saga_options& options)
      : core_(core), name_(std::move(name)), id_(std::move(id)), options_(options) {}

  std::string step(const std::string& name, const saga_call& target, const std::string& input);
  // Completes the saga after its body returned. Throws if the saga was aborted.
  void complete();
  // Aborts the saga. If no coordinator responds, retries in the background.
  void abort(const std::string& reason);

  [[nodiscard]] const std::string& id() const { return id_; }

 private:
  void check_not_aborted(const wire::SagaStatus& status);

  ClientCore& core_;
  const std::string name_;
  const std::string id_;
  const saga_options options_;
  const Instant deadline_ = core_.clock().now() + options_.timeout + saga_grace_period;
  std::int32_t steps_ = 0;
  std::map<std::string, int> names_;  // use count per step name
  bool is_complete_ = false;          // set once the pivot has run
};

void SagaRun::check_not_aborted(const wire::SagaStatus& status) {
  if (status.state == "running" || status.state == "completed") return;
  if (status.state == state_unknown)
    throw saga_in_doubt(id_, "it has finished, and its result is no longer retained");
  throw saga_was_aborted(
      id_, name_, status.reason.empty() ? "" : ": " + status.reason,
      status.state == "compensating" ? "its steps are being compensated; `vow saga show` shows the progress"
      : status.state == "forced"     ? "an operator forced it to finish; `vow saga show` lists what remains"
                                     : "all steps are compensated");
}

std::string SagaRun::step(const std::string& name, const saga_call& target, const std::string& input) {
  if (is_complete_)
    throw bad_options(
        fmt::format("step '{}' is not allowed after the pivot of saga '{}'", name, name_),
        "the pivot must be the last step in client::saga(); use tx::start_saga() for steps after a pivot");
  wire::AddStepRequest request;
  request.saga = id_;
  request.index = steps_;
  const int uses = names_[name]++;
  request.name = uses == 0 ? name : fmt::format("{}-{}", name, uses + 1);
  request.call = target.call;
  if (!target.compensate.empty()) request.__set_compensate(target.compensate);
  if (!input.empty()) request.__set_input(input);
  request.pivot = target.pivot;
  request.wait_ms = static_cast<std::int32_t>(saga_wait.count());
  const auto send_request = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().add_step(request, timeout, done);
  };
  while (true) {
    const wire::SagaStatus status = call_saga(core_, id_, send_request, deadline_, options_.stop);
    check_not_aborted(status);
    if (!status.__isset.output) continue;
    ++steps_;
    is_complete_ = target.pivot;
    return status.output;
  }
}

void SagaRun::complete() {
  wire::EndSagaRequest request;
  request.saga = id_;
  const auto send_request = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().end_saga(request, timeout, done);
  };
  while (true) {
    const wire::SagaStatus status = call_saga(core_, id_, send_request, deadline_, options_.stop);
    check_not_aborted(status);
    if (status.state == "completed") return;
    core_.sleep_for(saga_retry_delay, options_.stop);
  }
}

void SagaRun::abort(const std::string& reason) {
  wire::EndSagaRequest request;
  request.saga = id_;
  request.__set_abort_reason(reason.substr(0, 500));
  const auto try_abort = [&core = core_, id = id_, request] {
    const auto send_request = [&](Connection& connection, rpc::CallTimeout, const auto& done) {
      connection.client().end_saga(request, core.options().call_timeout, done);
    };
    try {
      (void)call_saga(core, id, send_request, core.clock().now() + core.options().call_timeout, {});
      return true;
    } catch (const misuse&) {
      return true;  // The saga has already finished.
    } catch (const error&) {
      return false;
    }
  };
  if (try_abort()) return;
  core_.runs().post([&core = core_, try_abort, until = deadline_] {
    while (!core.runs().has_finished() && core.clock().now() < until && !try_abort()) {
    }
  });
}

}  // namespace vow::sdk

namespace vow {

std::string saga::step(const std::string& name, const saga_call& target, const std::string& input) {
  return run_->step(name, target, input);
}
const std::string& saga::id() const { return run_->id(); }

std::string client::saga(std::string_view name, const saga_options& options,
                         const std::function<void(vow::saga&)>& body) {
  const auto is_allowed = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_';
  };
  if (name.empty() || name.size() > 64 || !std::all_of(name.begin(), name.end(), is_allowed))
    throw sdk::bad_options(fmt::format("invalid saga name '{}'", name),
                           "choose 1 to 64 letters, digits, '-' and '_'");
  const std::string definition =
      fmt::format(R"({{"name": "{}", "timeout": "{}ms"}})", name, options.timeout.count());
  std::string id;
  const auto abort_saga = [&](const std::string& reason) {
    sdk::SagaRun(*core_, std::string(name), id, options).abort(reason);
  };
  run_options start_options;
  start_options.stop = options.stop;
  try {
    run(name, start_options,
        [&](tx& txn) { id = txn.impl().start_saga(definition, {}, core_->session().owner()); });
  } catch (const outcome_unknown&) {
    abort_saga("the outcome of its start was unknown");
    throw;
  }
  sdk::SagaRun run(*core_, std::string(name), id, options);
  vow::saga handle(run);
  try {
    body(handle);
  } catch (const std::exception& thrown) {
    abort_saga(sdk::without_retry_advice(thrown));
    throw;
  } catch (...) {
    abort_saga("its body threw an exception");
    throw;
  }
  try {
    run.complete();
  } catch (const outcome_unknown&) {
    abort_saga("the application could not confirm its completion");  // no-op if it completed
    throw;
  }
  return id;
}

saga_state client::wait_for_saga(const std::string& id, std::chrono::milliseconds timeout,
                                 const std::stop_token& stop) {
  const sdk::Instant until = core_->clock().now() + timeout;
  while (true) {
    const auto remaining =
        std::chrono::duration_cast<std::chrono::milliseconds>(until - core_->clock().now());
    wire::AwaitSagaRequest request;
    request.saga = id;
    request.wait_ms = static_cast<std::int32_t>(
        std::clamp(remaining, std::chrono::milliseconds(0), sdk::saga_wait).count());
    const auto send_request = [&](sdk::Connection& connection, rpc::CallTimeout call_timeout,
                                  const auto& done) {
      connection.client().await_saga(request, call_timeout, done);
    };
    const std::string state =
        sdk::call_saga(*core_, id, send_request, until + core_->options().call_timeout, stop).state;
    if (state == "completed") return saga_state::completed;
    if (state == "compensated") return saga_state::compensated;
    if (state == "forced") return saga_state::forced;
    if (state == sdk::state_unknown)
      throw sdk::saga_in_doubt(id, "it has finished, and its result is no longer retained");
    if (core_->clock().now() >= until)
      return state == "running" ? saga_state::running : saga_state::compensating;
  }
}

}  // namespace vow
