// Carries out the coordinator's commands. Those whose result is known here are answered at once; threads of their
// resource do the rest.
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/core/client_core.h"
#include "participant-sdk/support/errors.h"
#include "participant-sdk/tcc/actions.h"
#include "participant-sdk/transaction/transaction.h"

namespace vow::sdk {
namespace {

// How many commands may wait for a thread. Those beyond it are dropped, and come again.
constexpr std::size_t commands_max = 100'000;
// A coordinator keeps only this much of the reason why something was not done.
constexpr std::size_t error_bytes_max = 1'000;

preparation preparation_of(const wire::Command& command) {
  return {command.xid, command.preparation.branch, static_cast<std::uint64_t>(command.preparation.nonce)};
}

// That of a saga's step, "hotels/book", is before the '/'.
std::string resource_of(const wire::Command& command) {
  return command.__isset.step ? command.resource.substr(0, command.resource.find('/')) : command.resource;
}

// The same for each attempt at a saga's step.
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

// A transaction does what the command says.
wire::StepOfSaga step_done(const wire::Command& command, std::string output) {
  wire::StepOfSaga step;
  step.xid = command.xid;
  step.branch = command.preparation.branch;
  step.undoes = command.action == wire::Action::undo_step;
  if (!output.empty()) step.__set_output(std::move(output));
  return step;
}

// A newer coordinator may ask for an action that this program does not know. Such an action is not done, and
// nothing else is done instead.
void must_be_known(wire::Action::type action) {
  if (action >= wire::Action::prepare && action <= wire::Action::undo_step) return;
  throw std::runtime_error(fmt::format(
      "this program does not know what it is asked to do (action {}): install the SDK of the coordinator's "
      "version",
      static_cast<int>(action)));
}

}  // namespace

// Most commands cross with the report that they are done. Those need no thread, and no look into the database.
bool client_core::take(std::vector<wire::Command> commands) {
  std::vector<wire::Report> done;
  std::vector<wire::Command> left;
  {
    const std::lock_guard lock(mutex_);
    for (wire::Command& command : commands) {
      const std::string name = preparation_of(command).name();
      const auto held = held_.find(name);
      const bool is_step = command.__isset.step;
      // A step may take long, and another leader asks for it meanwhile, under another number.
      if (is_step) {
        const auto [at_work, is_new] = steps_at_work_.try_emplace(work_of(command));
        if (!is_new) at_work->second = std::move(command);
        if (!is_new) continue;
      }
      if (ended_.has(name, command.action)) {
        done.push_back(report_on(command));
        done.back().done = true;
      } else if (held != held_.end() && held->second->busy) {
        held->second->missed = std::move(command);
      } else if (commands_ + left.size() < commands_max) {
        left.push_back(std::move(command));
      } else if (is_step) {
        steps_at_work_.erase(work_of(command));
      }
    }
  }
  for (wire::Report& again : done) link_.report(std::move(again));  // the first one may be lost
  const bool is_any_left = !left.empty();
  for (wire::Command& command : left) pass_on(std::move(command));
  return is_any_left;
}

// If the resource has just been removed, the command is refused on whatever thread is at hand.
void client_core::pass_on(wire::Command command) {
  const preparation which = preparation_of(command);
  const std::string resource = resource_of(command);
  ++commands_;
  auto task = [this, command = std::move(command)] {
    --commands_;
    if (is_dead()) return;
    try {
      command.__isset.step ? carry_out_step(command) : carry_out(command);
    } catch (...) {
      if (!is_dead()) throw;
    }
  };
  const Use use(*this, resource);
  Tasks* const threads = use.threads(which);
  threads == nullptr ? tasks_.post(std::move(task)) : threads->post(std::move(task));
}

void client_core::carry_out_step(const wire::Command& command) {
  wire::Report report = report_on(command);
  const std::string resource = resource_of(command);
  bool is_elsewhere = false;
  try {
    const Use use(*this, resource);
    if (use.one() == nullptr || use.is_leaving()) {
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
        .transact = [&](const std::function<std::string(tx&)>& work) {
          run_until_committed(*this, command.resource, {.stop = use.leaves()}, [&](tx& in) {
            std::string output = work(in);
            in.inside().is_step(step_done(command, std::move(output)));
          });
        }};
    before(step::end, resource);
    if (command.action == wire::Action::do_step) {
      report.__set_output(use.one()->actions_->do_step(what));
    } else {
      use.one()->actions_->undo_step(what);
    }
    after(step::end, resource);
    report.done = true;
  } catch (const refused& why) {
    report.refused = command.step.may_refuse;
    report.__set_error(std::string(why.what()).substr(0, error_bytes_max));
  } catch (const std::exception& problem) {
    report.__set_error(std::string(problem.what()).substr(0, error_bytes_max));
    log(log_level::warning,
        fmt::format("{} {} of saga {}: {}", command.action == wire::Action::do_step ? "step" : "undoing step",
                    command.step.name, command.step.saga, problem.what()));
  } catch (const StepAtWorkElsewhere&) {
    is_elsewhere = true;  // that is no error; if it fails there, the command comes again
  } catch (...) {
    if (is_dead()) throw;  // a test has ended the client
    report.__set_error("what it threw is no std::exception");
  }
  std::optional<wire::Command> another;
  {
    const std::lock_guard lock(mutex_);
    const auto at_work = steps_at_work_.find(work_of(command));
    another = std::exchange(at_work->second, std::nullopt);
    if (another && another->preparation == command.preparation) another.reset();
    if (!another) steps_at_work_.erase(at_work);
  }
  if (!is_elsewhere) this->report(std::move(report), resource);
  if (another) pass_on(*std::move(another));
}

void client_core::carry_out(const wire::Command& command) {
  wire::Report report = report_on(command);
  const preparation which = preparation_of(command);
  try {
    must_be_known(command.action);
    if (command.action == wire::Action::prepare) {
      prepare_shared(command);
    } else if (!end(command, which)) {
      return;  // the thread that works on it reports, or leaves it to this command
    }
    report.done = true;
  } catch (const std::exception& problem) {
    report.__set_error(std::string(problem.what()).substr(0, error_bytes_max));
    log(log_level::warning, fmt::format("{} on {}: {}", which.name(), command.resource, problem.what()));
  }
  this->report(std::move(report), command.resource);
}

bool client_core::end(const wire::Command& command, const preparation& which) {
  {
    const std::lock_guard lock(mutex_);
    const auto at = held_.find(which.name());
    if (at != held_.end() && at->second->busy) {
      at->second->missed = command;
      return false;
    }
  }
  return end(command.resource, which, command.action);
}

bool client_core::end(const std::string& name, const preparation& which, wire::Action::type action) {
  const Use use(*this, name);
  if (use.one() == nullptr) throw std::runtime_error("this process no longer serves " + name);
  if (which.nonce == 0) {  // it is shared, and not prepared
    undo_shared(which.xid, which.branch);
    return true;
  }
  std::shared_ptr<HeldBranch> held;
  {
    const std::lock_guard lock(mutex_);
    const std::string own = which.name();
    if (ended_.has(own, action)) return true;
    const auto at = held_.find(own);
    if (at != held_.end()) {
      if (std::exchange(at->second->busy, true)) return false;
      held = at->second;
    }
  }
  before(step::end, name);
  if (held) {
    end_held(held, action);
  } else {
    end_by_name(*use.one(), which, action);
  }
  after(step::end, name);
  return true;
}

void client_core::end_by_name(resource& on, const preparation& which, wire::Action::type action) {
  if (action != wire::Action::commit && action != wire::Action::rollback)
    throw std::runtime_error("no branch of this process waits to be prepared under this name");
  const bool commits = action == wire::Action::commit;
  if (which.is_recorded()) return end_recorded(on, which, commits);
  commits ? on.database_->commit_prepared(which) : on.database_->rollback_prepared(which);
}

// A program adds its actions after it has made the resource, and commands may come in between.
void client_core::end_recorded(resource& on, const preparation& which, bool commits) {
  constexpr std::chrono::seconds time_to_add{5};
  while (true) {
    try {
      if (!on.has_actions_) throw action_unknown(which, "");
      return commits ? on.actions_->commit(which) : on.actions_->rollback(which);
    } catch (const error& why) {
      const bool may_come = std::chrono::steady_clock::now() < on.made_at_ + time_to_add;
      if (why.code() != "VOW-5010" || !may_come) throw;
    }
    std::unique_lock lock(mutex_);
    const auto is_going = [&] {
      const auto at = resources_.find(on.name());
      return stopping_ || at == resources_.end() || at->second.is_leaving;
    };
    if (changed_.wait_for(lock, std::chrono::milliseconds(20), is_going)) throw action_unknown(which, "");
  }
}

void client_core::end_held(const std::shared_ptr<HeldBranch>& held, wire::Action::type action) {
  try {
    if (action == wire::Action::commit) {
      held->work->commit();
    } else {
      held->work->rollback();
    }
  } catch (...) {
    let_go(held);
    throw;
  }
  forget(*held, action);
}

}  // namespace vow::sdk
