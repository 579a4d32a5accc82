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

constexpr std::chrono::milliseconds ask_again{50};
// The long-poll duration of one request.
constexpr std::chrono::milliseconds saga_wait{10'000};
// Extra time after the saga's deadline for the coordinator to report the abort.
constexpr std::chrono::milliseconds patience{30'000};

std::optional<Link::Retry> retry_saga_request(const rpc::CallResult<wire::SagaStands>& result) {
  using Code = wire::ProblemCode;
  if (result.ok()) return std::nullopt;
  const wire::Problem* const why = result.error().problem();
  if (why == nullptr) return Link::Retry{true, {}, ask_again};
  if (why->code == Code::invalid || why->code == Code::not_found || why->code == Code::unknown)
    return std::nullopt;
  return Link::Retry{why->code == Code::ask_leader || why->code == Code::not_ready, why->leader, ask_again};
}

// The pseudo-state of a finished saga whose result is no longer retained.
constexpr const char* not_known = "not known";

// Calls `send_request(connection, timeout, done)` until the leader responds. Throws outcome_unknown at
// `until`, and misuse if the request is rejected.
wire::SagaStands ask_about_saga(client_core& core, const std::string& id, const auto& question, Instant until,
                                const std::stop_token& stop) {
  core.check_process();
  const auto send = [&](Connection& connection, rpc::Done<wire::SagaStands> done) {
    if (core.clock().now() >= until) return false;
    question(connection, core.options().call_timeout + saga_wait, std::move(done));
    return true;
  };
  const auto result = core.link().call_leader<wire::SagaStands>(send, retry_saga_request, until, stop);
  if (!result || retry_saga_request(*result)) {
    core.check_process();
    throw saga_in_doubt(id, stop.stop_requested() ? "a stop was requested" : core.link().problem());
  }
  if (result->ok()) return **result;
  const wire::Problem& problem = *result->error().problem();
  if (problem.code != wire::ProblemCode::unknown) throw saga_refused(id, problem.why);
  wire::SagaStands stands;
  stands.state = not_known;
  return stands;
}

}  // namespace

class SagaRun {
 public:
  // `id` identifies a started saga that this process owns.
  SagaRun(client_core& core, std::string name, std::string id, const saga_options& options)
      : core_(core), name_(std::move(name)), id_(std::move(id)), options_(options) {}

  std::string step(const std::string& name, const saga_call& by, std::string input);
  // Completes the saga after its body returned. Throws if the saga was aborted.
  void complete();
  // Aborts the saga. If no coordinator responds, retries in the background.
  void undo(const std::string& why);

  [[nodiscard]] const std::string& id() const { return id_; }

 private:
  void check_goes_on(const wire::SagaStands& stands);

  client_core& core_;
  const std::string name_;
  const std::string id_;
  const saga_options options_;
  const Instant deadline_ = core_.clock().now() + options_.timeout + patience;
  std::int32_t steps_ = 0;
  std::map<std::string, int> names_;  // use count per step name
  bool is_complete_ = false;          // set once the pivot has run
};

void SagaRun::check_goes_on(const wire::SagaStands& stands) {
  if (stands.state == "running" || stands.state == "completed") return;
  if (stands.state == not_known) throw saga_in_doubt(id_, "it has finished, and its result is no longer retained");
  throw saga_turned_back(
      id_, name_, stands.reason.empty() ? "" : ": " + stands.reason,
      stands.state == "compensating" ? "its steps are being compensated; `vow saga show` shows the progress"
      : stands.state == "forced"     ? "an operator forced it to finish; `vow saga show` lists what remains"
                                     : "all steps are compensated");
}

std::string SagaRun::step(const std::string& name, const saga_call& by, std::string input) {
  if (is_complete_)
    throw bad_options(
        fmt::format("step '{}' is not allowed after the pivot of saga '{}'", name, name_),
        "the pivot must be the last step in client::saga(); use tx::then() for steps after a pivot");
  wire::AddStep asked;
  asked.saga = id_;
  asked.place = steps_;
  const int before = names_[name]++;
  asked.name = before == 0 ? name : fmt::format("{}-{}", name, before + 1);
  asked.call = by.call;
  if (!by.compensate.empty()) asked.__set_compensate(by.compensate);
  if (!input.empty()) asked.__set_input(std::move(input));
  asked.pivot = by.pivot;
  asked.wait_ms = static_cast<std::int32_t>(saga_wait.count());
  const auto question = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().add_step(asked, timeout, done);
  };
  while (true) {
    const wire::SagaStands stands = ask_about_saga(core_, id_, question, deadline_, options_.stop);
    check_goes_on(stands);
    if (!stands.__isset.output) continue;
    ++steps_;
    is_complete_ = by.pivot;
    return stands.output;
  }
}

void SagaRun::complete() {
  wire::EndSaga asked;
  asked.saga = id_;
  const auto question = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().end_saga(asked, timeout, done);
  };
  while (true) {
    const wire::SagaStands stands = ask_about_saga(core_, id_, question, deadline_, options_.stop);
    check_goes_on(stands);
    if (stands.state == "completed") return;
    core_.pause(ask_again, options_.stop);
  }
}

void SagaRun::undo(const std::string& why) {
  wire::EndSaga asked;
  asked.saga = id_;
  asked.__set_undo(why.substr(0, 500));
  const auto is_told = [&core = core_, id = id_, asked] {
    const auto question = [&](Connection& connection, rpc::CallTimeout, const auto& done) {
      connection.client().end_saga(asked, core.options().call_timeout, done);
    };
    try {
      (void)ask_about_saga(core, id, question, core.clock().now() + core.options().call_timeout, {});
      return true;
    } catch (const misuse&) {
      return true;  // The saga has already finished.
    } catch (const error&) {
      return false;
    }
  };
  if (is_told()) return;
  core_.runs().post([&core = core_, is_told, until = deadline_] {
    while (!core.runs().has_finished() && core.clock().now() < until && !is_told()) {
    }
  });
}

}  // namespace vow::sdk

namespace vow {

std::string saga::step(const std::string& name, const saga_call& by, std::string input) {
  return run_->step(name, by, std::move(input));
}
const std::string& saga::id() const { return run_->id(); }

std::string client::saga(std::string_view name, const saga_options& options,
                         const std::function<void(vow::saga&)>& body) {
  const auto fits = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_';
  };
  if (name.empty() || name.size() > 64 || !std::all_of(name.begin(), name.end(), fits))
    throw sdk::bad_options(fmt::format("invalid saga name '{}'", name),
                           "choose 1 to 64 letters, digits, '-' and '_'");
  const std::string list =
      fmt::format(R"({{"name": "{}", "timeout": "{}ms"}})", name, options.timeout.count());
  std::string id;
  const auto undo = [&](const std::string& why) {
    sdk::SagaRun(*core_, std::string(name), id, options).undo(why);
  };
  run_options begins;
  begins.stop = options.stop;
  try {
    run(name, begins, [&](tx& in) { id = in.inside().then(list, {}, core_->link().owner()); });
  } catch (const outcome_unknown&) {
    undo("the outcome of its start was unknown");
    throw;
  }
  sdk::SagaRun run(*core_, std::string(name), id, options);
  vow::saga in(run);
  try {
    body(in);
  } catch (const std::exception& thrown) {
    undo(sdk::without_retry_advice(thrown));
    throw;
  } catch (...) {
    undo("its body threw an exception");
    throw;
  }
  try {
    run.complete();
  } catch (const outcome_unknown&) {
    undo("the application could not confirm its completion");  // no-op if it completed
    throw;
  }
  return id;
}

saga_end client::wait_for_saga(const std::string& id, std::chrono::milliseconds timeout,
                               std::stop_token stop) {
  const sdk::Instant until = core_->clock().now() + timeout;
  while (true) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until - core_->clock().now());
    wire::AwaitSaga asked;
    asked.saga = id;
    asked.wait_ms =
        static_cast<std::int32_t>(std::clamp(left, std::chrono::milliseconds(0), sdk::saga_wait).count());
    const auto question = [&](sdk::Connection& connection, rpc::CallTimeout within, const auto& done) {
      connection.client().await_saga(asked, within, done);
    };
    const std::string state =
        sdk::ask_about_saga(*core_, id, question, until + core_->options().call_timeout, stop).state;
    if (state == "completed") return saga_end::done;
    if (state == "compensated") return saga_end::undone;
    if (state == "forced") return saga_end::forced;
    if (state == sdk::not_known)
      throw sdk::saga_in_doubt(id, "it has finished, and its result is no longer retained");
    if (core_->clock().now() >= until) return state == "running" ? saga_end::running : saga_end::undoing;
  }
}

}  // namespace vow
