#include "participant-sdk/saga/saga_run.h"

#include <algorithm>
#include <cctype>
#include <exception>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/support/blocking_call.h"
#include "participant-sdk/support/errors.h"
#include "participant-sdk/transaction/transaction.h"

#include "vow/tx.h"

namespace vow::sdk {
namespace {

constexpr std::chrono::milliseconds ask_again{50};
// After the deadline the saga has turned back. Until then the coordinator should have said so.
constexpr std::chrono::milliseconds patience{30'000};

bool is_refused(const wire::Problem& problem) {
  return problem.code == wire::ProblemCode::invalid || problem.code == wire::ProblemCode::not_found;
}

// Another connection may do better.
bool is_of_connection(const wire::Problem* problem) {
  return problem == nullptr || problem->code == wire::ProblemCode::ask_leader ||
         problem->code == wire::ProblemCode::not_ready;
}

// What a saga is said to be that has ended where nobody remembers how.
constexpr const char* not_known = "not known";

}  // namespace

wire::SagaStands ask_about_saga(client_core& core, const std::string& id, const SagaQuestion& question,
                                Instant until, const std::stop_token& stop) {
  while (true) {
    core.check_process();
    const auto connection = core.link().connection(until, stop);
    if (!connection || core.clock().now() >= until) throw saga_in_doubt(id, core.link().problem());
    Awaited<wire::SagaStands> awaited;
    question(*connection, core.options().call_timeout + saga_wait, awaited.done());
    const auto* const answer = awaited.wait(stop);
    if (answer == nullptr) throw saga_in_doubt(id, "a stop was requested");
    if (answer->ok()) return **answer;
    const wire::Problem* const problem = answer->error().problem();
    if (problem != nullptr && is_refused(*problem)) throw saga_refused(id, problem->why);
    if (problem != nullptr && problem->code == wire::ProblemCode::unknown) {
      wire::SagaStands stands;
      stands.state = not_known;
      return stands;
    }
    core.log(log_level::debug, fmt::format("{}: {}", connection->address, answer->error().text()));
    if (is_of_connection(problem))
      core.link().doubt(connection, problem == nullptr ? std::string() : problem->leader);
    core.pause(ask_again, stop);
  }
}

SagaRun::SagaRun(client_core& core, std::string name, std::string id, const saga_options& options)
    : core_(core),
      name_(std::move(name)),
      id_(std::move(id)),
      options_(options),
      deadline_(core.clock().now() + options.timeout + patience) {}

void SagaRun::check_goes_on(const wire::SagaStands& stands) {
  if (stands.state == "running" || stands.state == "done") return;
  if (stands.state == not_known) throw saga_in_doubt(id_, "it has ended, and no coordinator remembers how");
  throw saga_turned_back(
      id_, name_, stands.reason.empty() ? "" : ": " + stands.reason,
      stands.state == "compensating" ? "what was done is being undone; `vow saga show` says how far that is"
      : stands.state == "forced"     ? "an operator has ended it as it was: `vow saga show` says what is left"
                                     : "everything is undone");
}

std::string SagaRun::step(const std::string& name, const saga_call& by, std::string input) {
  if (is_complete_)
    throw bad_options(
        fmt::format("step '{}' was to follow the pivot of saga '{}'", name, name_),
        "the pivot is the last step of a saga that a function runs; what has to follow it belongs in a "
        "list (tx::then)");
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
  const auto question = [&](Connection& connection, rpc::CallTimeout timeout,
                            const rpc::Done<wire::SagaStands>& done) {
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
  const auto question = [&](Connection& connection, rpc::CallTimeout timeout,
                            const rpc::Done<wire::SagaStands>& done) {
    connection.client().end_saga(asked, timeout, done);
  };
  while (true) {
    const wire::SagaStands stands = ask_about_saga(core_, id_, question, deadline_, options_.stop);
    check_goes_on(stands);
    if (stands.state == "done") return;
    core_.pause(ask_again, options_.stop);
  }
}

void SagaRun::undo(const std::string& why) {
  wire::EndSaga asked;
  asked.saga = id_;
  asked.__set_undo(why.substr(0, 500));
  const auto is_told = [&core = core_, id = id_, asked] {
    const auto question = [&](Connection& connection, rpc::CallTimeout,
                              const rpc::Done<wire::SagaStands>& done) {
      connection.client().end_saga(asked, core.options().call_timeout, done);
    };
    try {
      (void)ask_about_saga(core, id, question, core.clock().now() + core.options().call_timeout, {});
      return true;
    } catch (const misuse&) {
      return true;  // it has ended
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
    throw sdk::bad_options(fmt::format("'{}' is no name for a saga", name),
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
    undo("it was not known to have begun");
    throw;
  }
  sdk::SagaRun run(*core_, std::string(name), id, options);
  vow::saga in(run);
  try {
    body(in);
  } catch (const std::exception& thrown) {
    undo(thrown.what());
    throw;
  } catch (...) {
    undo("its function has thrown");
    throw;
  }
  try {
    run.complete();
  } catch (const outcome_unknown&) {
    undo("its program does not know whether it is done");  // if it is, this changes nothing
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
    const auto question = [&](sdk::Connection& connection, rpc::CallTimeout within,
                              const rpc::Done<wire::SagaStands>& done) {
      connection.client().await_saga(asked, within, done);
    };
    const std::string state =
        sdk::ask_about_saga(*core_, id, question, until + core_->options().call_timeout, stop).state;
    if (state == "done") return saga_end::done;
    if (state == "compensated") return saga_end::undone;
    if (state == "forced") return saga_end::forced;
    if (state == sdk::not_known)
      throw sdk::saga_in_doubt(id, "it has ended, and no coordinator remembers how");
    if (core_->clock().now() >= until) return state == "running" ? saga_end::running : saga_end::undoing;
  }
}

}  // namespace vow
