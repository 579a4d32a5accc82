#include "participant-sdk/branch/command_dispatcher.h"

#include <utility>

#include <fmt/format.h>

#include "participant-sdk/support/errors.h"

namespace vow::sdk {
namespace {

// The limit on queued commands. Excess commands are dropped, and the coordinator resends them.
constexpr std::size_t commands_max = 100'000;
// The coordinator truncates error messages to this size.
constexpr std::size_t error_bytes_max = 1'000;

preparation preparation_of(const wire::Command& command) {
  return {command.xid, command.preparation.branch, static_cast<std::uint64_t>(command.preparation.nonce)};
}

// Returns the command's resource. For a saga step such as "hotels/book", it is the part before the '/'.
std::string resource_of(const wire::Command& command) {
  return command.__isset.step ? command.resource.substr(0, command.resource.find('/')) : command.resource;
}

// Returns a key that is the same for all attempts of a saga step.
std::string work_of(const wire::Command& command) {
  return fmt::format("{} {} {}", command.xid, command.preparation.branch, static_cast<int>(command.action));
}

wire::Report report_on(const wire::Command& command) {
  wire::Report report;
  report.xid = command.xid;
  report.preparation = command.preparation;
  report.action = command.action;
  return report;
}

// Throws for an action from a newer coordinator, so that it is not mistaken for a known one.
void must_be_known(wire::Action::type action) {
  if (action >= wire::Action::prepare && action <= wire::Action::undo_step) return;
  throw std::runtime_error(fmt::format(
      "unsupported command (action {}): upgrade the SDK to the coordinator's version",
      static_cast<int>(action)));
}

}  // namespace

// Most commands cross in flight with the report of their completion. They need no thread or database query.
bool CommandDispatcher::accept(std::vector<wire::Command> commands) {
  std::vector<wire::Report> done;
  std::vector<wire::Command> left;
  {
    const auto lock = runtime_.lock();
    for (wire::Command& command : commands) {
      const std::string name = preparation_of(command).name();
      const bool is_step = command.__isset.step;
      // A new leader may resend a long-running step with a different nonce.
      if (is_step) {
        const auto [at_work, is_new] = running_steps_.try_emplace(work_of(command));
        if (!is_new) at_work->second = std::move(command);
        if (!is_new) continue;
      }
      if (phase_two_.has_finished(lock, name, command.action)) {
        done.push_back(report_on(command));
        done.back().done = true;
      } else if (phase_two_.defer_if_busy(lock, name, command)) {
        continue;
      } else if (queued_ + left.size() < commands_max) {
        left.push_back(std::move(command));
      } else if (is_step) {
        running_steps_.erase(work_of(command));
      }
    }
  }
  for (wire::Report& again : done) link_.report(std::move(again));  // The first report may be lost.
  const bool is_any_left = !left.empty();
  for (wire::Command& command : left) dispatch(std::move(command));
  return is_any_left;
}

// If the resource has just been removed, the fallback pool rejects the command.
void CommandDispatcher::dispatch(wire::Command command) {
  const preparation which = preparation_of(command);
  const std::string resource = resource_of(command);
  ++queued_;
  auto task = [this, command = std::move(command)] {
    --queued_;
    if (runtime_.is_dead()) return;
    try {
      command.__isset.step ? execute_step(command) : execute(command);
    } catch (...) {
      if (!runtime_.is_dead()) throw;
    }
  };
  const auto pin = resources_.pin(resource);
  if (!pin) return fallback_.post(std::move(task));
  Tasks& pool = which.is_saga_step() ? pin->saga_pool : which.is_recorded() ? pin->tcc_pool : pin->xa_pool;
  pool.post(std::move(task));
}

void CommandDispatcher::execute_step(const wire::Command& command) {
  wire::Report report = report_on(command);
  const std::string resource = resource_of(command);
  bool is_elsewhere = false;
  try {
    const auto pin = resources_.pin(resource);
    if (!pin || pin->leaving.stop_requested()) {
      report.elsewhere = true;
      throw std::runtime_error("this process no longer serves " + command.resource);
    }
    const WantedStep what{
        .as = {command.xid, command.preparation.branch, 1},
        .name = command.resource.substr(resource.size() + 1),
        .input = command.step.input,
        .may_refuse = command.step.may_refuse,
        .may_be_undone = command.step.may_be_undone,
        .by_hand = command.step.by_hand,
        .output = command.step.__isset.output ? std::optional(command.step.output) : std::nullopt,
        .transact = [&](const SagaStepBody& body) {
          run_saga_step_(command, pin->leaving.get_token(), body);
        }};
    runtime_.before(step::end, resource);
    if (command.action == wire::Action::do_step) {
      report.__set_output(pin->actions.do_step(what));
    } else {
      pin->actions.undo_step(what);
    }
    runtime_.after(step::end, resource);
    report.done = true;
  } catch (const refused& why) {
    report.refused = command.step.may_refuse;
    report.__set_error(std::string(why.what()).substr(0, error_bytes_max));
  } catch (const std::exception& problem) {
    report.__set_error(without_retry_advice(problem).substr(0, error_bytes_max));
    runtime_.log(
        log_level::warning,
        fmt::format("{} {} of saga {}: {}", command.action == wire::Action::do_step ? "step" : "compensation of step",
                    command.step.name, command.step.saga, without_retry_advice(problem)));
  } catch (const StepAtWorkElsewhere&) {
    is_elsewhere = true;  // Not an error. If the other attempt fails, the command is resent.
  } catch (...) {
    if (runtime_.is_dead()) throw;  // injected crash
    report.__set_error("unknown exception (not a std::exception)");
  }
  std::optional<wire::Command> another;
  {
    const auto lock = runtime_.lock();
    const auto at_work = running_steps_.find(work_of(command));
    another = std::exchange(at_work->second, std::nullopt);
    if (another && another->preparation == command.preparation) another.reset();
    if (!another) running_steps_.erase(at_work);
  }
  if (!is_elsewhere) phase_two_.report(std::move(report), resource);
  if (another) dispatch(*std::move(another));
}

void CommandDispatcher::execute(const wire::Command& command) {
  wire::Report report = report_on(command);
  const preparation which = preparation_of(command);
  try {
    must_be_known(command.action);
    if (command.action == wire::Action::prepare) {
      prepare_shared(command);
    } else {
      // If another thread has claimed the branch, that thread reports or redispatches the command.
      if (phase_two_.defer_if_busy(runtime_.lock(), which.name(), command)) return;
      if (!phase_two_.finish(command.resource, which, command.action)) return;
    }
    report.done = true;
  } catch (const std::exception& problem) {
    report.__set_error(without_retry_advice(problem).substr(0, error_bytes_max));
    runtime_.log(log_level::warning,
                 fmt::format("{} on {}: {}", which.name(), command.resource, without_retry_advice(problem)));
  }
  phase_two_.report(std::move(report), command.resource);
}

void CommandDispatcher::prepare_shared(const wire::Command& command) {
  const auto pin = resources_.pin(command.resource);
  wire::Vote vote;
  vote.xid = command.xid;
  vote.resource = command.resource;
  vote.branch = command.preparation.branch;
  vote.nonce = static_cast<std::int64_t>(runtime_.draw_nonce());
  vote.ballot = wire::Ballot::refused;  // Without a matching enlistment, the branch's work is lost.

  // The coordinator repeats the command until it has the vote, which must be the same each time.
  auto held = phase_two_.claim_shared(command.xid, command.preparation.branch);
  if (!held) {
    auto taken = shared_.take_existing(command.xid, command.preparation.branch);
    if (taken.found == SharedBranches::Found::in_use) throw shared_in_use(command.xid, command.resource);
    if (taken.found == SharedBranches::Found::taken) {
      vote.enlistment = static_cast<std::int64_t>(taken.branch->enlistment);
      vote.nonce = static_cast<std::int64_t>(taken.branch->as.nonce);
      try {
        runtime_.before(step::prepare, command.resource);
        held = phase_two_.prepare(command.resource, taken.branch->as, taken.branch->work,
                                  taken.branch->enlistment);
        if (held) {
          runtime_.after(step::prepare, command.resource);
        } else {
          vote.ballot = wire::Ballot::read_only;
        }
      } catch (const std::exception& why) {
        runtime_.log(log_level::warning, fmt::format("{} on {} cannot be prepared: {}", command.xid,
                                                     command.resource, without_retry_advice(why)));
        taken.branch->work->has_ended(false);
      }
      shared_.drop(command.xid, command.preparation.branch);
    }
  }
  if (held) {
    vote.ballot = wire::Ballot::prepared;
    vote.enlistment = static_cast<std::int64_t>(held->enlistment);
    vote.nonce = static_cast<std::int64_t>(held->as.nonce);
  }
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    vote.session = connection.session();
    connection.client().vote(vote, timeout, done);
  };
  runtime_.before(step::vote, command.resource);
  const auto answer = link_.ask(call, runtime_.clock().now() + runtime_.options().call_timeout, {});
  runtime_.after(step::vote, command.resource);
  const bool is_rolled_back = answer && answer->verdict == wire::Verdict::rolled_back;
  if (held && is_rolled_back) {
    phase_two_.finish_claimed(*held, wire::Action::rollback);
  } else if (held) {
    phase_two_.release(*held);
  }
  if (!answer) throw std::runtime_error("no response to the vote: " + link_.problem());
}

}  // namespace vow::sdk
