#include "participant-sdk/cpp/transaction/retry_loop.h"

#include <utility>

#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/transaction/native_initiator.h"
#include "participant-sdk/cpp/transaction/registered_initiator.h"
#include "participant-sdk/cpp/transaction/standalone_initiator.h"

namespace vow::sdk {
namespace {

// Begins an attempt. During a coordinator outage it begins without one, because single-database transactions
// need none, unless they are registered.
std::shared_ptr<Initiator> begin_attempt(ClientCore& core, std::string_view name, const run_options& options,
                                         const RetryState& attempts, bool needs_coordinator) {
  core.throw_if_forked();
  if (options.stop.stop_requested()) throw stopped(name);

  const Target target{attempts.saga_cluster, options.home || attempts.needs_home, options.routing_key};
  if (needs_coordinator || options.registered || core.clusters().await_connection(target, options.stop)) {
    return begin_transaction(core, name, options, target);
  }
  return std::make_shared<StandaloneInitiator>(core, std::string(name), options);
}

// Returns whether the error is a definite rollback that a new transaction may avoid.
bool should_retry(const ClientCore& core, const std::exception_ptr& thrown) {
  try {
    std::rethrow_exception(thrown);
  } catch (const error& cause) {
    if (!cause.retryable() || cause.outcome() != outcome::rolled_back) return false;
    if (cause.code() == no_coordinator.code()) return false;  // Retries would last as long as the outage.
    core.log(log_level::info, without_retry_advice(cause));
    return true;
  } catch (...) {
    return false;
  }
}

// Runs one attempt. Returns true if it committed and false if it should be retried; throws otherwise.
bool run_attempt(ClientCore& core, std::string_view name, const run_options& options,
                 const std::function<void(tx&)>& body, const std::shared_ptr<RetryState>& attempts,
                 bool needs_coordinator = false) {
  const auto current = begin_attempt(core, name, options, *attempts, needs_coordinator);
  current->set_retry_state(attempts);

  try {
    tx txn(current);
    try {
      const auto scope = current->trace().activate();
      {
        const WorkScope work = current->enter_work();
        body(txn);
      }
      if (!current->needed_coordinator()) current->commit();
    } catch (...) {
      if (!current->needed_coordinator()) throw;
    }

    // Check the flag instead of relying on the exception. The body may have caught NeedsCoordinator, or
    // thrown another exception in its place.
    if (current->needed_coordinator()) throw NeedsCoordinator();
    return true;
  } catch (const NeedsCoordinator&) {
    current->rollback();
    current->throw_if_work_escaped();
    if (!current->needed_coordinator()) throw;  // An enclosing run() has to repeat its transaction.
    return run_attempt(core, name, options, body, attempts, /*needs_coordinator=*/true);
  } catch (...) {
    const std::exception_ptr thrown = current->rollback_after(std::current_exception());

    // Being a deadlock victim does not count as an attempt, unless retries are disabled.
    const bool is_deadlock_victim = !attempts->deadlock_winner.empty();
    const bool can_retry =
        !attempts->is_last_attempt || (is_deadlock_victim && options.retry.max_attempts > 1);
    const bool will_retry = can_retry && should_retry(core, thrown);
    current->await_rollback(will_retry);
    if (!will_retry) std::rethrow_exception(thrown);
  }
  return false;
}

void run_attempts(ClientCore& core, std::string_view name, const run_options& options,
                  const std::function<void(tx&)>& body, const std::shared_ptr<RetryState>& attempts) {
  std::uint32_t failures = 0;
  for (std::uint32_t attempt_number = 1;; ++attempt_number) {
    const std::size_t conflicts_before = attempts->conflicts.size();
    attempts->is_last_attempt = attempt_number >= options.retry.max_attempts;
    if (run_attempt(core, name, options, body, attempts)) return;

    // No backoff after a conflict: the next attempt queues for the row lock.
    if (attempts->conflicts.size() > conflicts_before) continue;

    if (!attempts->deadlock_winner.empty()) {
      core.outcomes().wait_for_winner(std::exchange(attempts->deadlock_winner, {}), options.stop);
      --attempt_number;  // Being a deadlock victim does not count as an attempt.
      continue;
    }

    ++failures;
    core.sleep_for(core.backoff(options.retry, failures), options.stop);
  }
}

}  // namespace

std::unique_ptr<Initiator> begin_transaction(ClientCore& core, std::string_view name,
                                             const run_options& options, const Target& target) {
  if (options.registered) return std::make_unique<RegisteredInitiator>(core, std::string(name), options);
  return std::make_unique<NativeInitiator>(core, std::string(name), options, target);
}

void run_until_committed(ClientCore& core, std::string_view name, const run_options& options,
                         const std::function<void(tx&)>& body, const std::shared_ptr<RetryState>& attempts) {
  if (tracer* const source = core.tracer()) {
    attempts->span.start(*source, "vow.transaction", choose_parent(source, options.traceparent), {});
    attempts->span.set("vow.name", name);
  }

  try {
    run_attempts(core, name, options, body, attempts);
    attempts->span.finish("committed");
  } catch (...) {
    attempts->span.finish_after(std::current_exception());
    throw;
  }
}

void run_saga_step(ClientCore& core, const wire::Command& command, std::stop_token stop,
                   const SagaStepBody& body) {
  const auto attempts = std::make_shared<RetryState>();
  attempts->saga_cluster = Target::of(command.xid).cluster_id;

  const auto run_step = [&](tx& txn) {
    wire::SagaStepResult step;
    step.xid = command.xid;
    step.branch = command.preparation.branch;
    step.compensation = command.action == wire::Action::compensate_step;

    const std::string output = body(txn);
    if (!output.empty()) step.__set_output(output);
    attempts->saga_step = std::move(step);
  };

  run_until_committed(core, command.resource, {.stop = std::move(stop), .traceparent = command.traceparent},
                      run_step, attempts);
}

}  // namespace vow::sdk
