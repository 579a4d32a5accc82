#include "participant-sdk/cpp/transaction/retry_loop.h"

#include <optional>
#include <utility>

#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/transaction/native_initiator.h"
#include "participant-sdk/cpp/transaction/registered_initiator.h"
#include "participant-sdk/cpp/transaction/standalone_initiator.h"

namespace vow::sdk {
namespace {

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

// The attempts of one client::run().
class RetryLoop {
 public:
  RetryLoop(ClientCore& core, std::string_view name, const run_options& options,
            const std::function<void(tx&)>& body, std::shared_ptr<RetryState> state)
      : core_(core), name_(name), options_(options), body_(body), state_(std::move(state)) {}

  // Returns once an attempt has committed. Throws the error of the last attempt.
  void run();

 private:
  [[nodiscard]] Target target() const {
    return {state_->saga_cluster, options_.home || !state_->home_feature.empty(), options_.routing_key};
  }
  [[nodiscard]] bool allows_retries() const { return options_.retry.max_attempts > 1; }
  [[nodiscard]] bool has_time_after(std::chrono::milliseconds backoff) const {
    return core_.clock().now() + backoff < last_start_;
  }

  [[nodiscard]] bool await_coordinator() const;
  [[nodiscard]] std::shared_ptr<Initiator> begin_attempt() const;
  void run_body(const std::shared_ptr<Initiator>& attempt) const;
  // These two roll back a failed attempt. They return when the next one may begin, and otherwise throw.
  void recover_from_need(Initiator& attempt);
  void recover_from_error(Initiator& attempt, std::exception_ptr thrown);
  // Returns the backoff before the next attempt, or nullopt if none may follow this error.
  [[nodiscard]] std::optional<std::chrono::milliseconds> plan_retry(const std::exception_ptr& thrown);

  ClientCore& core_;
  const std::string_view name_;
  const run_options& options_;
  const std::function<void(tx&)>& body_;
  const std::shared_ptr<RetryState> state_;
  const Instant last_start_ = core_.clock().now() + bounded(options_.timeout);

  std::uint32_t failures_ = 0;  // that count towards retry::max_attempts
  std::uint32_t backoffs_ = 0;
  std::size_t known_conflicts_ = 0;
  bool needs_coordinator_ = false;  // as the previous attempt has shown
};

void RetryLoop::run() {
  while (true) {
    const std::shared_ptr<Initiator> attempt = begin_attempt();
    attempt->set_retry_state(state_);

    try {
      run_body(attempt);
      return;
    } catch (const NeedsCoordinator&) {
      recover_from_need(*attempt);
    } catch (...) {
      recover_from_error(*attempt, std::current_exception());
    }
  }
}

// A body that may run again waits only for an election. Any other waits until an outage is certain, because it would fail
// if it began without a coordinator and then needed one.
bool RetryLoop::await_coordinator() const {
  if (core_.clusters().await_connection(target(), options_.stop)) return true;
  return !allows_retries() &&
         core_.clusters().connect(target(), last_start_, options_.stop).connection != nullptr;
}

// During an outage, an attempt begins without a coordinator, because single-database transactions need none, unless
// they are registered.
std::shared_ptr<Initiator> RetryLoop::begin_attempt() const {
  core_.throw_if_forked();
  if (options_.stop.stop_requested()) throw stopped(name_);

  if (needs_coordinator_ || options_.registered || await_coordinator()) {
    return begin_transaction(core_, name_, options_, target());
  }
  return std::make_shared<StandaloneInitiator>(core_, std::string(name_), options_);
}

void RetryLoop::run_body(const std::shared_ptr<Initiator>& attempt) const {
  tx txn(attempt);
  try {
    const auto scope = attempt->trace().activate();
    {
      const WorkScope work = attempt->enter_work();
      body_(txn);
    }
    if (!attempt->needed_coordinator()) attempt->commit();
  } catch (...) {
    if (!attempt->needed_coordinator()) throw;
  }

  // Check the flag instead of relying on the exception. The body may have caught NeedsCoordinator, or
  // thrown another exception in its place.
  if (attempt->needed_coordinator()) throw NeedsCoordinator();
}

// The move to a coordinator or to the home is no failure, and does not count as an attempt.
void RetryLoop::recover_from_need(Initiator& attempt) {
  attempt.rollback();
  attempt.throw_if_work_escaped();

  // The body may have used the transaction of an enclosing run().
  if (!attempt.needed_coordinator()) throw NeedsCoordinator();

  if (!allows_retries() || !has_time_after(/*backoff=*/{})) attempt.throw_unmet_need(target());
  needs_coordinator_ = true;
}

void RetryLoop::recover_from_error(Initiator& attempt, std::exception_ptr thrown) {
  thrown = attempt.rollback_after(thrown);
  const std::optional<std::chrono::milliseconds> backoff = plan_retry(thrown);
  attempt.await_rollback(backoff ? Initiator::Sequel::retry : sequel_of(thrown));

  // The rollback may have used up the time.
  if (!backoff || !has_time_after(*backoff)) std::rethrow_exception(thrown);

  needs_coordinator_ = false;
  if (!state_->deadlock_winner.empty())
    core_.outcomes().wait_for_winner(state_->deadlock_winner, options_.stop);
  if (backoff->count() > 0) core_.sleep_for(*backoff, options_.stop);
}

std::optional<std::chrono::milliseconds> RetryLoop::plan_retry(const std::exception_ptr& thrown) {
  // Being a deadlock victim does not count as an attempt.
  const bool is_deadlock_victim = !state_->deadlock_winner.empty();
  if (!is_deadlock_victim) ++failures_;
  if (!allows_retries() || failures_ >= options_.retry.max_attempts) return std::nullopt;

  // A victim waits for the winner instead of a backoff. After a conflict, the next attempt queues for the row lock.
  const bool has_new_conflict =
      std::exchange(known_conflicts_, state_->conflicts.size()) < state_->conflicts.size();
  const bool needs_backoff = !is_deadlock_victim && !has_new_conflict;
  const auto backoff =
      needs_backoff ? core_.backoff(options_.retry, ++backoffs_) : std::chrono::milliseconds::zero();

  if (!has_time_after(backoff) || !should_retry(core_, thrown)) return std::nullopt;
  return backoff;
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
    RetryLoop(core, name, options, body, attempts).run();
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

  // A step is written to run several times, so a transient failure need not go back to the coordinator.
  const run_options options{
      .retry = {.max_attempts = 12}, .stop = std::move(stop), .traceparent = command.traceparent};
  run_until_committed(core, command.resource, options, run_step, attempts);
}

}  // namespace vow::sdk
