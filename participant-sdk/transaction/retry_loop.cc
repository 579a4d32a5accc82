// Runs a function in new transactions until one commits.
#include <utility>

#include "participant-sdk/support/errors.h"
#include "participant-sdk/transaction/transaction.h"

namespace vow::sdk {
namespace {

// Begins an attempt. During a coordinator outage it begins without one, because single-database transactions
// need none.
std::shared_ptr<transaction> begin_attempt(client_core& core, std::string_view name,
                                           const run_options& options, bool needs_coordinator) {
  core.check_process();
  if (options.stop.stop_requested()) throw stopped(name);
  if (needs_coordinator || core.link().is_up_soon(options.stop))
    return std::make_shared<transaction>(core, std::string(name), options);
  return std::make_shared<transaction>(core, std::string(name), options, transaction::WithoutCoordinator());
}

// Returns whether the error is a definite rollback that a new transaction may avoid.
bool may_run_again(const client_core& core, const std::exception_ptr& why) {
  try {
    std::rethrow_exception(why);
  } catch (const error& said) {
    if (!said.retryable() || said.outcome() != outcome::rolled_back) return false;
    core.log(log_level::info, said.what());
    return true;
  } catch (...) {
    return false;
  }
}

// Runs one attempt. Returns true if it committed and false if it should be retried; throws otherwise.
bool attempt(client_core& core, std::string_view name, const run_options& options,
             const std::function<void(tx&)>& body, bool is_last,
             const std::shared_ptr<EarlierAttempts>& attempts, bool needs_coordinator = false) {
  const auto current = begin_attempt(core, name, options, needs_coordinator);
  current->continues(attempts);
  try {
    tx in(current);
    try {
      body(in);
      if (!current->has_missed_coordinator()) current->commit();
    } catch (...) {
      if (!current->has_missed_coordinator()) throw;
    }
    if (current->has_missed_coordinator()) throw NeedsCoordinator();
    return true;
  } catch (const NeedsCoordinator&) {
    current->rollback();
    return attempt(core, name, options, body, is_last, attempts, true);
  } catch (...) {
    const std::exception_ptr why = current->undo(std::current_exception());
    // Being a deadlock victim does not count as an attempt, unless retries are disabled.
    const bool has_another = !is_last || (!attempts->gave_way_to.empty() && options.retry.attempts > 1);
    if (!has_another || !may_run_again(core, why)) std::rethrow_exception(why);
  }
  return false;
}

}  // namespace

void run_until_committed(client_core& core, std::string_view name, const run_options& options,
                         const std::function<void(tx&)>& body) {
  std::uint32_t failures = 0;
  const auto attempts = std::make_shared<EarlierAttempts>();
  for (std::uint32_t nth = 1;; ++nth) {
    const std::size_t lost_before = attempts->lost.size();
    if (attempt(core, name, options, body, nth >= options.retry.attempts, attempts)) return;
    if (attempts->lost.size() > lost_before)
      continue;  // No backoff: the next attempt queues for the row lock.
    if (!attempts->gave_way_to.empty()) {
      core.outcomes().wait_for_winner(std::exchange(attempts->gave_way_to, {}), options.stop);
      --nth;
      continue;
    }
    core.pause(core.backoff(options.retry, ++failures), options.stop);
  }
}

void run_saga_step(client_core& core, const wire::Command& command, std::stop_token stop,
                   const SagaStepBody& body) {
  run_until_committed(core, command.resource, {.stop = std::move(stop)}, [&](tx& in) {
    wire::StepOfSaga step;
    step.xid = command.xid;
    step.branch = command.preparation.branch;
    step.undoes = command.action == wire::Action::undo_step;
    if (std::string output = body(in); !output.empty()) step.__set_output(std::move(output));
    in.inside().is_step(std::move(step));
  });
}

}  // namespace vow::sdk
