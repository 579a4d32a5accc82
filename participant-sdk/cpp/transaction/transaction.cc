#include "participant-sdk/cpp/transaction/transaction.h"

#include <fmt/format.h>

#include "participant-sdk/cpp/support/errors.h"

#include "vow/service.h"

namespace vow::sdk {
namespace {

misuse only_for_initiator(std::string_view feature) {
  return bad_options(fmt::format("{} is not allowed in a called service", feature),
                     "call it in the process that begins the transaction");
}

}  // namespace

bool makes_caller_retry(const std::exception_ptr& thrown) {
  if (!thrown) return false;
  try {
    std::rethrow_exception(thrown);
  } catch (const error& cause) {
    return service::to_error_response(cause).retryable;
  } catch (...) {
    return false;
  }
}

Transaction::Transaction(ClientCore& core, std::string name, run_options options)
    : context_{.core = core, .name = std::move(name), .options = std::move(options)} {
  core.throw_if_forked();
}

std::string Transaction::xid() const {
  const auto lock = gate_.lock();
  return context_.xid;
}

const std::string& Transaction::expose_xid() {
  const auto lock = gate_.lock();
  is_xid_exposed_ = true;
  return context_.xid;
}

bool Transaction::sleep_for(std::chrono::milliseconds time) const {
  context_.core.sleep_for(time, context_.options.stop);
  return !context_.options.stop.stop_requested();
}

void Transaction::start_span(std::string_view span_name, std::string_view parent) {
  if (context_.core.tracer() == nullptr) return;
  context_.span.start(*context_.core.tracer(), span_name, parent, context_.xid);
  context_.span.set("vow.name", context_.name);
}

WorkScope Transaction::enter_work() {
  return WorkScope([this](const std::exception_ptr& cause) { set_rollback_only(cause); });
}

// The application's work

branch& Transaction::enlist(resource& target, access_mode mode) {
  const Gate::Operation operation(gate_, target.name());
  try {
    auto lock = gate_.lock_open(target.name());
    if (branch* const existing = branches_.find(lock, target.name())) {
      uses_.check_branch(lock, target.name());
      return *existing;
    }

    branch& created = begin_branch(std::move(lock), target, mode);

    // Throw if the gate was closed meanwhile, because the rollback is about to destroy the branch.
    lock = gate_.lock_open(target.name());
    return created;
  } catch (...) {
    set_rollback_only(std::current_exception());
    throw;
  }
}

Transaction::BranchPlan Transaction::plan_branch(const Gate::Lock& lock, const std::string& resource,
                                                 access_mode mode) {
  // A shared branch is writable, because a later call may write in it.
  if (shares_branch(lock, resource, mode)) {
    uses_.add_branch(lock, resource, Use::Kind::shared);
    return {resource, branch_name(shared_path, resource), access_mode::read_write, /*is_shared=*/true};
  }

  uses_.add_branch(lock, resource, mode == access_mode::read_only ? Use::Kind::read : Use::Kind::written);
  return {resource, branch_name(context_.path, resource), mode, /*is_shared=*/false};
}

branch& Transaction::begin_branch(Gate::Lock lock, resource& target, access_mode mode) {
  const bool is_first = branches_.is_empty(lock);
  if (!is_first) before_distribution(lock);
  context_.check_deadline(target.name(), "begin");

  const BranchPlan plan = plan_branch(lock, target.name(), mode);
  const bool is_two_phase = !is_first || !calls_.is_empty(lock) || is_known_elsewhere(lock);
  WaitTracker& tracker = waits_.add_branch(lock);
  lock.unlock();

  const auto begin = [&](const preparation& id) {
    target.role_->throw_if_rejected();
    auto work = target.database_->begin({.id = id,
                                         .deadline = deadline(),
                                         .mode = plan.mode,
                                         .cancellation = tracker.cancellation(),
                                         .is_two_phase = is_two_phase,
                                         .is_shared = plan.is_shared});
    work->keep_alive(target.branch_dependencies());
    return work;
  };

  // Tell the tracker while the branch begins, because the begin itself may wait.
  tracker.begin_enlist(target.name());
  try {
    branch& created = open_branch(plan, begin);
    tracker.end_enlist({target.name(), created.session_id(), plan.name});
    if (mode == access_mode::read_write) rows_.lock_conflict_rows(created, target.name());
    return created;
  } catch (...) {
    tracker.cancel_enlist(target.name());
    throw;
  }
}

branch& Transaction::open_branch(const BranchPlan& plan, const BeginBranch& begin) {
  return branches_.begin(plan.resource, plan.name, plan.mode, begin);
}

void Transaction::enlist_barrier(resource& target, const Branches::Make& make) {
  auto lock = gate_.lock_open(target.name());
  before_distribution(lock);
  const std::string name = branches_.next_barrier_name(lock, target.name());
  lock.unlock();

  const auto run_try = [&](const preparation& id) {
    auto work = make(id);
    work->keep_alive(target.branch_dependencies());
    return work;
  };

  // A try has a connection of its own, so its subject is unique.
  const Gate::Operation operation(gate_, fmt::format("{} (branch {})", target.name(), name));
  try {
    uses_.check_begin(gate_.lock(), target.name(), Use::Kind::written);
    context_.await_session();
    context_.check_deadline(target.name(), "begin");
    target.role_->require_database(context_.xid);
    branches_.begin(target.name(), name, access_mode::read_write, run_try);
  } catch (const error&) {
    set_rollback_only(std::current_exception());
    throw;
  } catch (...) {
    gate_.set_try_failure(std::current_exception());
    throw;
  }
}

bool Transaction::access_row(resource& target, const row_request& request) {
  if (const auto cause = gate_.rollback_cause()) std::rethrow_exception(cause);

  const Gate::Operation operation(gate_, target.name());
  try {
    if (request.key.empty()) throw row_without_key(context_.xid, request.table);
    return rows_.access(enlist(target), target.name(), request);
  } catch (...) {
    set_rollback_only(std::current_exception());
    throw;
  }
}

Transaction::NewCall Transaction::begin_call(std::string_view target, std::optional<call_mode> mode) {
  NewCall call{.mode = mode.value_or(context_.calls)};
  {
    const auto lock = gate_.lock_open("another service");
    before_distribution(lock);
    before_call(lock);

    waits_.add_call(lock);
    call.index = calls_.add(lock, target, call.mode);
  }

  calls_.fail_on_error(call.index, [&] {
    if (call.mode == call_mode::shared) admit_shared_call(call.index, target);

    const auto lock = gate_.lock();
    call.request = calls_.start(lock, call.index, waits_.held_resources(lock));
  });
  return call;
}

void Transaction::admit_shared_call(std::uint32_t index, std::string_view target) {
  if (context_.is_registered) throw registered_share(context_.xid, target);
  calls_.await_turn(index);

  // A failed call has rolled back its shared branch. The next one would report that loss as retryable, although the first
  // failure may recur in each attempt.
  gate_.throw_if_failed();
  if (const auto cause = calls_.failure()) std::rethrow_exception(cause);
}

Transaction::NewCall Transaction::begin_seata_call(std::string_view target) {
  NewCall call = begin_call(target, /*mode=*/{});

  // Record the call as failed, so that the transaction cannot commit without the service's work.
  calls_.fail_on_error(call.index, [&] {
    if (!context_.is_registered) throw seata_needs_registered(context_.xid, target);
  });

  calls_.set_seata(call.index);
  return call;
}

std::uint64_t Transaction::take_lock(std::string_view name, const lock_options& /*options*/) {
  const auto lock = gate_.lock_open("a named lock");
  if (context_.is_registered) throw registered_lock(context_.xid, name);
  throw only_for_initiator("lock()");
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the override keeps the saga
std::string Transaction::start_saga(wire::NewSaga /*saga*/, bool /*on_home*/) {
  const auto lock = gate_.lock_open(context_.name);
  if (context_.is_registered) throw registered_saga(context_.xid);
  throw only_for_initiator("start_saga()");
}

// The steps of the commit protocol that the roles share

void Transaction::begin_commit() {
  context_.core.throw_if_forked();
  while (const auto callback = callbacks_.take_next_or_close()) {
    const WorkScope work = enter_work();
    (*callback)();
  }

  gate_.throw_if_failed();
  waits_.throw_if_victim();
  calls_.throw_if_incomplete();
  state_ = State::preparing;
}

std::vector<Enlisted*> Transaction::prepare() {
  try {
    return branches_.prepare();
  } catch (...) {
    rollback();
    throw;
  }
}

void Transaction::end_branches_after_vote(const Enlisted& failed, const LeaderResponse& response) {
  // After any other verdict, or none, the vote may count.
  if (!has_verdict(response, wire::Verdict::rolled_back)) return leave_in_doubt();

  // Leave the branches that have already voted to the coordinator, because a registered transaction may have committed
  // with them between two votes.
  if (context_.is_registered) {
    callbacks_.abandon();
    branches_.release(/*end=*/&failed);
  }

  state_ = State::rolled_back;
  branches_.finish(/*committed=*/false);
}

void Transaction::leave_in_doubt() {
  callbacks_.abandon();
  branches_.release();
}

// Rollbacks

std::exception_ptr Transaction::recorded_error() {
  if (auto refusal = calls_.refusal()) return refusal;

  // A deadlock victim's statement was interrupted, which may have caused any other error.
  if (auto deadlock = capture_exception([&] { waits_.throw_if_victim(); })) return deadlock;
  if (auto cause = gate_.rollback_cause()) return cause;
  return calls_.failure();
}

// The initiator's counterpart of an expected error: a result such as "sold out" must not hide a deadlock.
void Transaction::roll_back_for_result() {
  gate_.close();
  const std::exception_ptr recorded = recorded_error();
  if (makes_caller_retry(recorded)) std::rethrow_exception(recorded);
  throw RollbackRequested();
}

std::exception_ptr Transaction::rollback_after(std::exception_ptr thrown) {
  gate_.close();
  try {
    if (state_ == State::active) waits_.throw_if_victim();
    std::rethrow_exception(thrown);
  } catch (const error& caught) {
    context_.rollback_reason = without_retry_advice(caught);
    thrown = std::current_exception();
  } catch (const std::exception& caught) {
    context_.rollback_reason = without_retry_advice(caught);
    if (branches_.is_transient(caught))
      thrown = std::make_exception_ptr(transient(context_.xid, context_.name, context_.rollback_reason));
  } catch (...) {
    // An application-defined exception is passed on unchanged.
  }

  if (const auto refusal = calls_.refusal(); refusal && makes_caller_retry(thrown)) thrown = refusal;

  context_.span.set_error(thrown);
  rollback();
  if (const auto escaped = branches_.escaped_work()) thrown = escaped;
  context_.span.finish_after(thrown);  // if the commit or the vote has failed
  return thrown;
}

void Transaction::rollback() {
  gate_.close();
  const bool was_open = state_ == State::active || state_ == State::preparing;
  if (was_open) state_ = State::rolled_back;

  // A crashed client only drops its branches, and a forked child must not use its parent's connections.
  if (context_.core.is_dead() || !context_.core.is_owner_process()) {
    branches_.all().clear();
    return;
  }

  waits_.finish();
  if (state_ == State::in_doubt) leave_in_doubt();

  try {
    roll_back(was_open);
  } catch (const std::exception& failure) {
    context_.core.log(log_level::warning, fmt::format("{} will be rolled back at its deadline: {}",
                                                      context_.xid, without_retry_advice(failure)));
  }

  if (was_open) context_.span.finish("rolled_back");
}

void Transaction::roll_back_here() {
  branches_.roll_back();
  callbacks_.complete(/*is_committed=*/false);
}

void Transaction::roll_back_if_active() noexcept {
  try {
    if (state_ == State::active) rollback();
  } catch (...) {
    // An injected crash.
  }
}

void Transaction::throw_if_work_escaped() const {
  if (const auto escaped = branches_.escaped_work()) std::rethrow_exception(escaped);
}

}  // namespace vow::sdk
