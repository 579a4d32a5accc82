// Runs a saga's function so that it can resume in another process.
//
// The function's variables and its position exist only in this process. Suppose that it has booked a hotel,
// and the process dies. Another process can only call the function from the start, which would book a second
// hotel.
//
// The function therefore executes no step itself. It sends each step with its position to the coordinator,
// which records and executes a new step, and returns the stored output of a known one. A second run thus
// replays the first, and continues where that one has stopped. When no output is available, for example
// during a long wait or after a lost connection, an exception unwinds the function, and the coordinator
// starts another run later. A function could catch that exception and return, which would report an
// unfinished saga as complete. A run that has ended therefore sends no further request.
#include "participant-sdk/cpp/saga/saga_runner.h"

#include <algorithm>
#include <cctype>
#include <set>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "participant-sdk/cpp/saga/step_json.h"
#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/support/work_scope.h"

#include "vow/tx.h"

namespace vow::sdk {
namespace {

// The time that a function keeps its thread while a step is unfinished: normally, and while other runs wait
// for a thread.
constexpr std::chrono::milliseconds step_wait{1'000};
constexpr std::chrono::milliseconds step_wait_with_backlog{100};
// Slows a function that catches the end of its run in a loop.
constexpr std::chrono::milliseconds ended_run_delay{100};
constexpr std::size_t max_function_error_bytes = 500;

// Unwinds a function whose run has ended.
struct RunEnded {};

// Returns the message of the exception, truncated without splitting a UTF-8 sequence.
std::string describe_function_error(const std::exception_ptr& failure) {
  std::string message;
  try {
    std::rethrow_exception(failure);
  } catch (const std::exception& thrown) {
    message = without_retry_advice(thrown);
  } catch (...) {
    message = "unknown exception (not a std::exception)";
  }

  const auto is_continuation_byte = [](char byte) { return (byte & 0xc0) == 0x80; };
  std::size_t size = std::min(message.size(), max_function_error_bytes);
  while (size > 0 && size < message.size() && is_continuation_byte(message[size])) --size;
  message.resize(size);
  return message;
}

std::string without_whitespace(std::string text) {
  std::erase_if(text, [](unsigned char c) { return std::isspace(c) != 0; });
  return text;
}

bool is_refusal(const std::exception_ptr& failure) {
  try {
    std::rethrow_exception(failure);
  } catch (const refused&) {
    return true;
  } catch (...) {
    return false;
  }
}

}  // namespace

// One execution of a saga's function.
class SagaRun {
 public:
  SagaRun(Runtime& runtime, CoordinatorSession& session, std::int64_t session_id, const wire::RunTask& task,
          std::stop_token stop, std::function<bool()> has_backlog)
      : runtime_(runtime),
        session_(session),
        session_id_(session_id),
        task_(task),
        stop_(std::move(stop)),
        has_backlog_(std::move(has_backlog)) {}

  // Runs the function, and reports its result or exception unless the run has ended before.
  void execute(const saga_function& function);
  // Returns the output of the step at the next position. Throws misuse if the coordinator rejects the step.
  std::string step(std::string encoded);
  // Returns the value for the next step, or an empty string if that is recorded already or cannot be added.
  // If `compute` throws, ends the run and has it retried.
  std::string compute_value(const std::function<std::string()>& compute);

  // Implements saga::wait_for().
  std::string wait_for(const std::string& signal, std::chrono::milliseconds timeout,
                       const std::string& fallback);

  [[nodiscard]] const std::string& id() const { return task_.saga; }

 private:
  // Sends one request with `method(client, timeout, done)`. Ends the run unless the coordinator responds or
  // rejects it.
  template <class Response>
  Response call(const auto& method);
  void report(const wire::EndSagaRequest& request);
  void report_failure(const std::exception_ptr& failure, bool is_retryable);
  [[noreturn]] void end_run() {
    has_ended_ = true;
    throw RunEnded{};
  }

  Runtime& runtime_;
  CoordinatorSession& session_;
  const std::int64_t session_id_;
  const wire::RunTask& task_;
  const std::stop_token stop_;
  const std::function<bool()> has_backlog_;
  std::int32_t position_ = 0;  // the number of outputs that the function has received
  bool has_ended_ = false;     // stays set if the function catches RunEnded
  bool has_warned_ = false;    // about a step after the end
  std::set<std::string> received_signals_;
};

template <class Response>
Response SagaRun::call(const auto& method) {
  if (has_ended_ || stop_.stop_requested()) end_run();
  runtime_.before(vow::step::saga_step);

  const auto send = [&](Connection& connection, const rpc::Done<Response>& done) {
    if (connection.session() != session_id_) return false;
    method(connection.client(), runtime_.options().call_timeout + step_wait, done);
    return true;
  };

  // Abandoning the connection closes the session, so the coordinator reassigns the run immediately.
  const auto reconnect =
      [](const rpc::CallResult<Response>& result) -> std::optional<CoordinatorSession::Retry> {
    if (result.ok()) return std::nullopt;
    const wire::Error* const failure = result.error().server_error();
    if (failure == nullptr) return CoordinatorSession::Retry{.reconnect = true};
    if (failure->code != wire::ErrorCode::not_leader) return std::nullopt;
    return CoordinatorSession::Retry{.reconnect = true, .leader = failure->leader};
  };

  const auto result = session_.call_leader<Response>(send, reconnect, runtime_.clock().now(), stop_);
  runtime_.after(vow::step::saga_step);
  if (!result) end_run();
  if (result->ok()) return **result;

  // Repeating the run would not change these rejections, so the function receives them.
  const wire::Error* const failure = result->error().server_error();
  if (failure != nullptr &&
      (failure->code == wire::ErrorCode::invalid || failure->code == wire::ErrorCode::forbidden)) {
    throw saga_request_rejected(id(), failure->message);
  }
  end_run();
}

std::string SagaRun::step(std::string encoded) {
  // Warn once about a function that has caught the end of its run, and then slow it down, because it may be
  // retrying in a loop.
  if (has_ended_ && has_warned_) {
    std::this_thread::sleep_for(ended_run_delay);
  } else if (has_ended_) {
    has_warned_ = true;
    runtime_.log(log_level::error,
                 fmt::format("saga {} ({}): the function continues after its run has ended; a catch (...) "
                             "must rethrow",
                             id(), task_.name));
  }

  // Reject an oversized step here. Its frame would fail the connection, and with it every later run of this
  // saga.
  if (encoded.size() > max_saga_request_bytes) throw saga_request_too_large(id(), "step", encoded.size());

  wire::AddStepRequest request;
  request.saga = id();
  request.index = position_;
  request.step = std::move(encoded);
  request.wait_ms = static_cast<std::int32_t>((has_backlog_() ? step_wait_with_backlog : step_wait).count());
  auto response =
      call<wire::AddStepResponse>([&](rpc::Client client, rpc::CallTimeout timeout, const auto& done) {
        client.add_step(request, timeout, done);
      });

  if (!response.message.empty()) {
    runtime_.log(log_level::warning, fmt::format("saga {} ({}): {}", id(), task_.name, response.message));
  }
  if (response.outcome != wire::StepOutcome::completed) end_run();
  ++position_;
  return response.__isset.output ? std::move(response.output) : unusable_output_marker(response.message);
}

std::string SagaRun::wait_for(const std::string& signal, std::chrono::milliseconds timeout,
                              const std::string& fallback) {
  if (received_signals_.contains(signal)) throw signal_already_received(id(), signal);
  std::string body = step(encode_wait_step(signal, timeout, fallback));

  // Waiting again after a timeout is correct. The coordinator has reformatted the fallback.
  if (fallback.empty() || without_whitespace(body) != without_whitespace(fallback))
    received_signals_.insert(signal);
  return body;
}

std::string SagaRun::compute_value(const std::function<std::string()>& compute) {
  std::string value;
  if (has_ended_ || position_ < task_.steps) return value;

  const without_transaction not_replayed;
  const std::exception_ptr failure = capture_exception([&] { value = compute(); });
  if (failure) {
    report_failure(failure, /*is_retryable=*/true);
    end_run();
  }
  return value;
}

void SagaRun::report_failure(const std::exception_ptr& failure, bool is_retryable) {
  wire::EndSagaRequest request;
  request.saga = id();
  request.steps = position_;
  request.__set_error(describe_function_error(failure));
  request.retryable = is_retryable;

  if (is_retryable && !has_ended_) {
    runtime_.log(log_level::warning, fmt::format("saga {} ({}): the function failed, and will be retried: {}",
                                                 id(), task_.name, request.error));
  }
  report(request);
}

void SagaRun::report(const wire::EndSagaRequest& request) {
  (void)call<wire::Empty>([&](rpc::Client client, rpc::CallTimeout timeout, const auto& done) {
    client.end_saga(request, timeout, done);
  });
}

void SagaRun::execute(const saga_function& function) {
  const std::exception_ptr failure = capture_exception([&] {
    const WorkScope scope(WorkScope::SagaFunction{});
    saga handle(*this);
    wire::EndSagaRequest returned;
    returned.result = function(handle, task_.input);
    if (returned.result.size() > max_saga_request_bytes) {
      throw saga_request_too_large(id(), "result", returned.result.size());
    }
    throw_if_unusable("result", returned.result);

    returned.__isset.result = !returned.result.empty();
    returned.saga = id();
    returned.steps = position_;
    report(returned);
  });

  // Only a refusal aborts the saga. Any other exception may be a bug, which a deployment can still fix.
  if (failure) report_failure(failure, /*is_retryable=*/!is_refusal(failure));
}

void SagaRunner::define(const std::string& name, saga_function function) {
  runtime_.throw_if_forked();

  const auto is_allowed = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_';
  };
  if (name.empty() || name.size() > 64 || !std::ranges::all_of(name, is_allowed)) {
    throw bad_options(fmt::format("invalid saga name '{}'", name),
                      "choose 1 to 64 letters, digits, '-' and '_'");
  }
  if (runtime_.options().saga_workers == 0) {
    throw bad_options("cannot define a saga: client_options::saga_workers is 0", "allow at least one thread");
  }

  const auto defined = std::make_shared<Defined>();
  defined->function = std::move(function);
  {
    const std::lock_guard lock(mutex_);
    if (!functions_.try_emplace(name, defined).second) {
      throw bad_options(fmt::format("saga '{}' is already defined in this client", name),
                        "define each saga once");
    }
  }

  for (CoordinatorSession& session : clusters_.sessions()) session.define_saga(name);
}

void SagaRunner::undefine(const std::string& name) {
  std::unique_lock lock(mutex_);
  const auto entry = functions_.extract(name);
  if (entry.empty()) return;
  lock.unlock();

  Defined& defined = *entry.mapped();
  defined.stop.request_stop();
  for (CoordinatorSession& session : clusters_.sessions()) session.undefine_saga(name);

  lock.lock();
  returned_.wait(lock, [&] { return defined.running == 0; });
  lock.unlock();
  defined.function = nullptr;  // Queued runs must not keep its captures alive.
}

bool SagaRunner::accept(CoordinatorSession& session, std::vector<wire::Command>& commands) {
  const auto is_run = [](const wire::Command& command) { return command.action == wire::Action::run_saga; };
  if (std::ranges::none_of(commands, is_run)) return false;

  const auto connection = session.connection(runtime_.clock().now(), {});
  bool has_new = false;
  for (wire::Command& command : commands) {
    if (!connection || !is_run(command)) continue;

    RunKey key{connection->session(), command.run.saga, command.preparation.nonce};
    std::unique_lock lock(mutex_);
    const auto found = functions_.find(command.run.name);
    if (found == functions_.end() || found->second->stop.stop_requested()) continue;
    const bool is_new = active_.insert(key).second;
    if (!is_new) continue;
    const std::shared_ptr<Defined> defined = found->second;
    lock.unlock();

    has_new = true;
    pool_.post([this, &session, defined, key = std::move(key), task = std::move(command.run)] {
      execute(session, *defined, key, task);
    });
  }

  std::erase_if(commands, is_run);
  return has_new;
}

void SagaRunner::execute(CoordinatorSession& session, Defined& defined, const RunKey& key,
                         const wire::RunTask& task) {
  std::unique_lock lock(mutex_);
  if (!defined.stop.stop_requested()) {
    ++defined.running;
    lock.unlock();

    SagaRun run(runtime_, session, std::get<0>(key), task, defined.stop.get_token(),
                [this] { return has_backlog(); });
    // Ignore an exception. The result was not reported, so the coordinator resends the command if the saga
    // needs it.
    (void)capture_exception([&] { run.execute(defined.function); });

    lock.lock();
    --defined.running;
    if (defined.running == 0) returned_.notify_all();
  }
  active_.erase(key);
}

bool SagaRunner::has_backlog() {
  const std::lock_guard lock(mutex_);
  return active_.size() > runtime_.options().saga_workers;
}

void SagaRunner::finish() {
  Functions functions;
  {
    const std::lock_guard lock(mutex_);
    functions = functions_;  // The entries stay, so that undefine() still waits for their runs.
  }
  for (const auto& entry : functions) entry.second->stop.request_stop();
  pool_.finish();
}

}  // namespace vow::sdk

namespace vow {

std::string path_segment(std::string_view text) {
  if (text.empty()) throw sdk::bad_options("a path segment is empty", "validate the text before the step");
  return percent_encode(text);
}

std::string saga::step(const std::string& name, const step_options& options) {
  return run_->step(sdk::encode_call_step(name, options));
}

std::string saga::record(const std::string& name, const std::function<std::string()>& compute) {
  return run_->step(sdk::encode_value_step(name, run_->compute_value(compute)));
}

void saga::sleep(const std::string& name, std::chrono::milliseconds duration) {
  (void)run_->step(sdk::encode_sleep_step(name, duration));
}

void saga::sleep_until(const std::string& name, std::chrono::system_clock::time_point time) {
  (void)run_->step(sdk::encode_sleep_step(name, time));
}

std::string saga::wait_for(const std::string& signal, std::chrono::milliseconds timeout,
                           const std::string& fallback) {
  return run_->wait_for(signal, timeout, fallback);
}

const std::string& saga::id() const { return run_->id(); }

}  // namespace vow
