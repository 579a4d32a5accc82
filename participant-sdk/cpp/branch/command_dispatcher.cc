#include "participant-sdk/cpp/branch/command_dispatcher.h"

#include <utility>

#include <fmt/format.h>

#include "common/errors/codes.h"
#include "participant-sdk/cpp/propagation/context.h"
#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/support/trace_span.h"

namespace vow::sdk {
namespace {

// The limit on queued commands. Excess commands are dropped, and the coordinator resends them.
constexpr std::size_t max_commands = 100'000;
// The coordinator truncates error messages to this size.
constexpr std::size_t max_error_bytes = 1'000;

preparation branch_id(const wire::Command& command) {
  return {command.xid, command.preparation.branch, static_cast<std::uint64_t>(command.preparation.nonce)};
}

// Returns the command's resource. For a saga step such as "hotels/book", it is the part before the '/'.
std::string resource_name(const wire::Command& command) {
  return command.__isset.step ? command.resource.substr(0, command.resource.find('/')) : command.resource;
}

// Returns a key that is the same for all attempts of a saga step.
std::string step_key(const wire::Command& command) {
  return fmt::format("{} {} {}", command.xid, command.preparation.branch, static_cast<int>(command.action));
}

wire::Report make_report(const wire::Command& command) {
  wire::Report report;
  report.xid = command.xid;
  report.preparation = command.preparation;
  report.action = command.action;
  return report;
}

// Throws for an action from a newer coordinator, so that it is not mistaken for a known one.
void check_supported(wire::Action::type action) {
  if (action >= wire::Action::prepare && action <= wire::Action::compensate_step) return;
  throw std::runtime_error(
      fmt::format("unsupported command (action {}): upgrade the SDK to the coordinator's version",
                  static_cast<int>(action)));
}

ThreadPool& pool_for_branch(ResourceRegistry::Pools& pools, const preparation& id) {
  if (id.is_saga_step()) return pools.saga;
  if (id.is_barrier()) return pools.tcc;
  return pools.xa;
}

}  // namespace

// Responds from memory to the commands for finished branches, and dispatches the others. Most commands cross
// in flight with the report of their completion, and so need no thread or database query.
bool CommandDispatcher::accept(std::vector<wire::Command> commands) {
  std::vector<wire::Report> reports;
  std::vector<wire::Command> pending;
  {
    const auto lock = runtime_.lock();
    for (wire::Command& command : commands) {
      const std::string name = branch_id(command).name();
      const bool is_step = command.__isset.step;

      // If the step is already running, keep the command until that attempt ends. A new leader may resend a
      // step with a different nonce, and then needs a report of its own.
      if (is_step) {
        const auto [running, is_new] = running_steps_.try_emplace(step_key(command));
        if (!is_new) {
          running->second = std::move(command);
          continue;
        }
      }

      if (phase_two_.finished(lock).contains(name, command.action)) {
        reports.push_back(make_report(command));
        reports.back().completed = true;
      } else if (phase_two_.defer_if_busy(lock, name, command)) {
        continue;
      } else if (queued_ + pending.size() < max_commands) {
        pending.push_back(std::move(command));
      } else if (is_step) {
        running_steps_.erase(step_key(command));
      }
    }
  }

  // Report finished branches again, because the first report may be lost.
  for (wire::Report& report : reports) clusters_.report(std::move(report));

  const bool has_pending = !pending.empty();
  for (wire::Command& command : pending) dispatch(std::move(command));
  return has_pending;
}

// If the resource has just been removed, the fallback pool rejects the command.
void CommandDispatcher::dispatch(wire::Command command) {
  const preparation id = branch_id(command);
  const std::string resource = resource_name(command);
  const CoordinatorSession* const cluster = clusters_.of(command.xid);

  ++queued_;
  auto task = [this, command = std::move(command)] {
    --queued_;
    if (runtime_.is_dead()) return;
    try {
      if (command.__isset.step) {
        execute_step(command);
      } else {
        execute(command);
      }
    } catch (...) {
      if (!runtime_.is_dead()) throw;
    }
  };

  const auto pin = resources_.pin(resource);
  if (!pin || cluster == nullptr) {
    fallback_.post(std::move(task));
    return;
  }
  pool_for_branch(pin->pools.at(cluster), id).post(std::move(task));
}

void CommandDispatcher::execute_step(const wire::Command& command) {
  wire::Report report = make_report(command);
  const std::string resource = resource_name(command);
  const bool is_execution = command.action == wire::Action::execute_step;

  TraceSpan running_step(runtime_.tracer(), "vow.saga_step", command.traceparent, command.xid, resource);
  running_step.set("vow.saga", command.step.saga);
  running_step.set("vow.name", command.step.name);

  // Run the step, and turn its result or exception into the report.
  bool is_running_elsewhere = false;
  try {
    const auto scope = running_step.activate();
    const auto pin = resources_.pin(resource);
    if (!pin || pin->removal.stop_requested()) {
      report.reassign = true;
      throw std::runtime_error("this process no longer serves " + command.resource);
    }

    // Another instance may be connected to the right database.
    report.reassign = true;
    pin->role.require_database(command.xid);
    report.reassign = false;

    invoke_step(command, *pin, report);
    report.completed = true;
    running_step.finish(is_execution ? "completed" : "compensated");
  } catch (const refused& cause) {
    if (command.step.may_refuse) running_step.finish("refused");
    report.refused = command.step.may_refuse;
    report.__set_error(std::string(cause.what()).substr(0, max_error_bytes));
  } catch (const std::exception& failure) {
    report.__set_error(without_retry_advice(failure).substr(0, max_error_bytes));
    runtime_.log(log_level::warning,
                 fmt::format("{} {} of saga {}: {}", is_execution ? "step" : "compensation of step",
                             command.step.name, command.step.saga, without_retry_advice(failure)));
  } catch (const StepAlreadyRunning&) {
    is_running_elsewhere = true;  // Not an error. If the other attempt fails, the command is resent.
    running_step.finish("duplicate");
  } catch (...) {
    if (runtime_.is_dead()) throw;  // injected crash
    report.__set_error("unknown exception (not a std::exception)");
  }
  running_step.fail();  // unless it was finished above

  // Send the report, and run a later command for the same step that has arrived meanwhile.
  std::optional<wire::Command> next = end_step(command);
  if (!is_running_elsewhere) phase_two_.report(std::move(report), resource);
  if (next) dispatch(*std::move(next));
}

void CommandDispatcher::invoke_step(const wire::Command& command, ResourceRegistry::Entry& resource,
                                    wire::Report& report) {
  const auto transact = [&](const SagaStepBody& body) {
    transact_step(command, resource.removal.get_token(), body);
  };
  const StepRequest request{
      .id = {.xid = command.xid, .branch = command.preparation.branch, .nonce = 1},
      .name = command.resource.substr(resource.name.size() + 1),
      .input = command.step.input,
      .may_refuse = command.step.may_refuse,
      .compensable = command.step.compensable,
      .manual = command.step.manual,
      .output = command.step.__isset.output ? std::optional(command.step.output) : std::nullopt,
      .transact = transact};

  runtime_.before(step::finish, resource.name);
  if (command.action == wire::Action::execute_step) {
    report.__set_output(resource.actions.execute_step(request));
  } else {
    resource.actions.compensate_step(request);
  }
  runtime_.after(step::finish, resource.name);
}

// If the step has committed by itself, each retry would commit again. It therefore keeps failing, without running,
// until new code is deployed.
void CommandDispatcher::transact_step(const wire::Command& command, const std::stop_token& stop,
                                      const SagaStepBody& body) {
  auto lock = runtime_.lock();
  const auto escaped = escaped_steps_.find(step_key(command));
  if (escaped != escaped_steps_.end()) std::rethrow_exception(escaped->second);
  lock.unlock();

  try {
    run_saga_step_(command, stop, body);
  } catch (const misuse& cause) {
    if (cause.code() != codes::transaction_ended_by_application) throw;
    lock.lock();
    escaped_steps_.emplace(step_key(command), std::current_exception());
    throw;
  }
}

std::optional<wire::Command> CommandDispatcher::end_step(const wire::Command& command) {
  const auto lock = runtime_.lock();
  const auto running = running_steps_.find(step_key(command));
  std::optional<wire::Command> next = std::exchange(running->second, std::nullopt);

  // The report for `command` also responds to an identical later command.
  if (next && next->preparation == command.preparation) next.reset();
  if (!next) running_steps_.erase(running);
  return next;
}

void CommandDispatcher::execute(const wire::Command& command) {
  wire::Report report = make_report(command);
  const preparation id = branch_id(command);

  try {
    check_supported(command.action);
    const bool is_executed = try_execute_by_role(command, report);
    if (!is_executed && command.action == wire::Action::prepare) {
      prepare_shared(command);
    } else if (!is_executed) {
      // If another thread has claimed the branch, that thread reports or redispatches the command.
      if (phase_two_.defer_if_busy(runtime_.lock(), id.name(), command)) return;

      TraceSpan finishing(runtime_.tracer(), "vow.phase_two", command.traceparent, command.xid,
                          command.resource);
      const auto scope = finishing.activate();  // for the messages of a confirm or cancel
      const bool is_finished = phase_two_.finish(command.resource, id, command.action);
      if (!is_finished) {
        finishing.finish("duplicate");
        return;
      }
      finishing.finish(command.action == wire::Action::commit ? "committed" : "rolled_back");
    }
    report.completed = true;
  } catch (const std::exception& failure) {
    report.__set_error(without_retry_advice(failure).substr(0, max_error_bytes));
    runtime_.log(log_level::warning,
                 fmt::format("{} on {}: {}", id.name(), command.resource, without_retry_advice(failure)));
  }

  // The initiator waits until the branches in other processes have committed.
  const bool is_urgent = command.action == wire::Action::commit;
  phase_two_.report(std::move(report), command.resource, is_urgent);
}

bool CommandDispatcher::try_execute_by_role(const wire::Command& command, wire::Report& report) {
  const auto pin = resources_.pin(command.resource);
  return pin && pin->role.try_execute(command, report);
}

void CommandDispatcher::prepare_shared(const wire::Command& command) {
  CoordinatorSession* const session = clusters_.of(command.xid);
  if (session == nullptr) throw std::runtime_error("the command belongs to an unknown cluster");

  // Pin the resource, so that the application cannot remove it while its branch is in use here.
  const auto pin = resources_.pin(command.resource);

  // Start with a refusal, which stands if the branch's work is lost or fails to prepare. The coordinator
  // rejects a vote with the nonce 0, so use a random one until a branch is found.
  wire::Vote vote;
  vote.xid = command.xid;
  vote.resource = command.resource;
  vote.branch = command.preparation.branch;
  vote.nonce = static_cast<std::int64_t>(runtime_.random_nonce());
  vote.vote_kind = wire::VoteKind::refused;

  // Reuse the branch if an earlier command has prepared it, because the coordinator repeats the command until
  // it has the vote. Otherwise prepare it now; for a read-only branch, that also sets the kind of the vote.
  std::shared_ptr<HeldBranch> held;
  const bool is_receipt = command.preparation.branch != branch_name(shared_path, command.resource);
  if (is_receipt) {
    vote.vote_kind = wire::VoteKind::read_only;
    vote.enlistment = static_cast<std::int64_t>(receipt_enlistment);
    vote.nonce = static_cast<std::int64_t>(receipt_nonce);
  } else {
    held = phase_two_.claim_shared(command.xid, command.preparation.branch);
    if (!held) held = prepare_idle_shared(command, vote);
  }

  if (held) {
    vote.vote_kind = wire::VoteKind::prepared;
    vote.enlistment = static_cast<std::int64_t>(held->enlistment);
    vote.nonce = static_cast<std::int64_t>(held->id.nonce);
  }

  // Send the vote. before() and after() are fault injection points.
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    vote.session = connection.session();
    connection.client().vote(vote, timeout, done);
  };
  runtime_.before(step::vote, command.resource);
  const auto response = session->request(call, runtime_.clock().now() + runtime_.options().call_timeout, {});
  runtime_.after(step::vote, command.resource);

  // Roll back only if the coordinator has rolled back the transaction. After any other verdict, or none, the
  // vote may count, so leave the branch prepared until a command or recovery finishes it.
  const bool is_rolled_back = response && response->verdict == wire::Verdict::rolled_back;
  if (held && is_rolled_back) {
    phase_two_.finish_claimed(*held, wire::Action::rollback);
  } else if (held) {
    phase_two_.release(*held);
  }
  if (!response) throw std::runtime_error("no response to the vote: " + session->last_error());
}

std::shared_ptr<HeldBranch> CommandDispatcher::prepare_idle_shared(const wire::Command& command,
                                                                   wire::Vote& vote) {
  auto taken = shared_.take_existing(command.xid, command.preparation.branch);
  if (taken.found == SharedBranches::Found::in_use) throw shared_in_use(command.xid, command.resource);
  if (taken.found == SharedBranches::Found::none) return nullptr;

  // Identify the branch even in a refusal or a read-only vote, so that the vote matches its enlistment.
  SharedBranch& branch = *taken.branch;
  vote.enlistment = static_cast<std::int64_t>(branch.enlistment);
  vote.nonce = static_cast<std::int64_t>(branch.id.nonce);

  // Prepare the branch. After a failure, the vote stays a refusal, and passes the error on.
  std::shared_ptr<HeldBranch> held;
  try {
    runtime_.before(step::prepare, command.resource);
    TraceSpan preparing(runtime_.tracer(), "vow.prepare", command.traceparent, command.xid, command.resource);
    held = phase_two_.prepare(command.resource, branch.id, branch.work, branch.enlistment);
    preparing.finish(held ? "prepared" : "read_only");
    if (held) {
      runtime_.after(step::prepare, command.resource);
    } else {
      vote.vote_kind = wire::VoteKind::read_only;
    }
  } catch (const std::exception& cause) {
    runtime_.log(log_level::warning, fmt::format("{} on {} cannot be prepared: {}", command.xid,
                                                 command.resource, without_retry_advice(cause)));
    vote.__set_error(to_refusal(std::current_exception()));
    branch.work->notify_completion(false);
  }

  shared_.drop(command.xid, command.preparation.branch);
  return held;
}

}  // namespace vow::sdk
