// The commit protocol: branches prepare and vote, the coordinator decides, and the branches finish.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/transaction/transaction.h"

namespace vow::sdk {
namespace {

wire::Preparation to_wire(const preparation& id) {
  wire::Preparation result;
  result.branch = id.branch;
  result.nonce = static_cast<std::int64_t>(id.nonce);
  return result;
}

std::string_view decision_attribute(const std::optional<wire::TransactionResponse>& response) {
  if (!response) return "unknown";
  if (response->verdict == wire::Verdict::committed) return "committed";
  if (response->verdict == wire::Verdict::rolled_back) return "rolled_back";
  if (response->verdict == wire::Verdict::nothing_to_commit) return "read_only";
  return "unknown";
}

void run_callbacks(const Runtime& runtime, const CompletionCallbacks& callbacks, bool is_committed) {
  for (const auto& callback : callbacks.for_outcome(is_committed)) {
    std::string message;
    try {
      callback();
      continue;
    } catch (const std::exception& cause) {
      message = without_retry_advice(cause);
    } catch (...) {
      if (runtime.is_dead()) throw;  // injected crash
      message = "unknown exception (not a std::exception)";
    }

    runtime.log(log_level::warning, fmt::format("an after_{} callback failed: {}",
                                                is_committed ? "commit" : "rollback", message));
  }
}

}  // namespace

// A participant waits for each vote to be accepted before it responds to its caller.
std::vector<preparation> Transaction::vote() {
  begin_commit();
  const bool is_unused = branches_.empty() && barrier_branches_ == 0 && calls_.empty();
  if (is_unused && !options_.allow_unused) throw handler_unused(xid_, name_);

  end_shared_calls(/*keep=*/true);
  if (may_prepare()) await_session();
  const std::vector<Enlisted*> prepared = prepare();
  defer_callbacks();

  // The response lists the branches of called services, the prepared branches and the shared ones.
  std::vector<preparation> result = remote_branches();
  for (Enlisted* enlisted : prepared) {
    result.push_back(enlisted->id);
    vote_for(enlisted, prepared);
  }

  // Release the shared branches to later calls only now, so that a failure above rolls them back.
  const std::vector<preparation> shared = hand_over_shared();
  result.insert(result.end(), shared.begin(), shared.end());

  state_ = State::finished;
  leave_in_doubt(prepared);  // The coordinator will send the outcome.
  span_.finish("prepared");
  return result;
}

void Transaction::vote_for(const Enlisted* enlisted, const std::vector<Enlisted*>& prepared) {
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().vote(vote_request(*enlisted, connection), timeout, done);
  };

  // Vote even after the deadline. Only the response tells this process to roll back; otherwise the branch
  // would keep its locks until the next recovery scan.
  core_.before(step::vote, enlisted->resource);
  const auto response = session_->request(call, deadline_ + core_.options().call_timeout, options_.stop);
  core_.after(step::vote, enlisted->resource);

  const bool is_rolled_back = response && response->verdict == wire::Verdict::rolled_back;
  if (is_registered_ && !is_rolled_back) aborts_on_failure_ = true;
  if (response && response->verdict == wire::Verdict::accepted) return;

  state_ = State::finished;
  end_branches_after_vote(enlisted, is_rolled_back, prepared);

  // Whatever became of its vote, the initiator will not request the commit.
  if (is_initiator() && response) throw rollback_error(*response, xid_, name_);
  if (is_initiator()) throw deadline_passed(xid_, enlisted->resource, "vote");
  if (response) throw_verdict(*response, xid_, name_);
  throw in_doubt(xid_, name_, session_->last_error());
}

// Rolls back only what the coordinator has decided against. After any other verdict, or none, the vote may count,
// so the branches must stay prepared.
void Transaction::end_branches_after_vote(const Enlisted* failed, bool is_rolled_back,
                                          const std::vector<Enlisted*>& prepared) {
  // The initiator can obtain that decision for all its branches, which frees their locks for the next attempt.
  if (is_initiator() && request_rollback()) {
    finish(/*committed=*/false);
    return;
  }

  if (!is_rolled_back) {
    leave_in_doubt(prepared);
    return;
  }

  // Leave the branches that have already voted to the coordinator, because a registered transaction may
  // have committed with them between two votes.
  if (is_registered_) leave_in_doubt({prepared.begin(), std::ranges::find(prepared, failed)});
  finish(/*committed=*/false);
}

// Commits in one phase, because no other party knows the transaction.
void Transaction::commit_one_phase() {
  Enlisted& only = branches_.front();
  only.id.xid = xid_;
  span_.set_xid(xid_);
  if (retry_state_) retry_state_->span.set_xid(xid_);

  core_.before(step::finish, only.resource);
  state_ = State::finished;
  try {
    only.work->commit_one_phase(only.id);
  } catch (const outcome_unknown&) {
    callbacks_.reset();
    core_.outcomes().add_in_doubt(only.id, only.resource);
    throw;
  }
  core_.after(step::finish, only.resource);
}

void Transaction::commit() {
  run_commit();
  span_.finish("committed");
  run_completion_callbacks(/*is_committed=*/true);
}

void Transaction::run_commit() {
  if (state_ != State::active) throw transaction_finished(xid_, name_);
  begin_commit();

  if (choose_one_phase()) {
    commit_one_phase();
    return;
  }

  // Phase one. A prepared branch can be finished only by a decision, so it needs a coordinator. During an outage,
  // it would keep its locks, and the caller would wait for the outcome.
  if (!branches_.empty() || involves_saga()) require_coordinator();
  const std::vector<preparation> remote = remote_branches();
  const bool needs_decision = !remote.empty() || is_registered_ || involves_saga() || lock_requested_;
  if (needs_decision || may_prepare()) await_session();
  const std::vector<Enlisted*> prepared = prepare();

  // A registered commit covers the votes that were replicated before it, so it can carry none.
  if (is_registered_) {
    for (const Enlisted* enlisted : prepared) vote_for(enlisted, prepared);
  }

  if (prepared.empty() && !needs_decision) {
    state_ = State::finished;
    return;
  }

  // The decision. Once the request may have been sent, this process cannot roll back on its own.
  aborts_on_failure_ = false;
  TraceSpan deciding = span_.child("vow.decision", xid_);
  wire::CommitRequest request = commit_request(prepared);
  const auto response = decide(request, prepared);
  deciding.finish(decision_attribute(response));
  core_.after(step::decide);
  state_ = State::finished;

  // All shared branches turned out to be read-only.
  if (response && response->verdict == wire::Verdict::nothing_to_commit && !involves_saga()) return;

  // Phase two.
  const bool committed = resolve_outcome(response, prepared);
  finish(committed);
  if (!committed) {
    aborts_on_failure_ = is_registered_;  // so that the rollback is awaited
    throw_if_lease_ended(*response);
    throw rollback_error(*response, xid_, name_);
  }

  // A follower of 0.1.0 does not count the unfinished branches of a native transaction, but redirects a request that waits.
  const bool is_count_known = is_registered_ || request.wait_finished_ms > 0;
  const bool may_have_remote_branches = is_count_known ? response->unfinished > 0 : !remote.empty();
  if (may_have_remote_branches) wait_for_remote_branches(commit_request(prepared));
}

bool Transaction::choose_one_phase() {
  const bool is_single_branch = branches_.size() == 1 && calls_.empty() && !branches_.front().shared;
  if (!is_single_branch || involves_saga() || is_registered_) return false;
  if (!has_coordinator_) return branches_.front().work->can_commit_one_phase();

  const std::lock_guard lock(mutex_);
  if (xid_exposed_ || !branches_.front().work->can_commit_one_phase()) return false;

  // Clear the cluster id, since a coordinator would presume a rollback for one of its own xids that it never saw.
  txn::Xid local = *txn::parse_xid(xid_);
  local.cluster_id = 0;
  xid_ = txn::to_string(local);
  return true;
}

bool Transaction::resolve_outcome(const std::optional<wire::TransactionResponse>& response,
                                  const std::vector<Enlisted*>& prepared) {
  if (response) {
    if (response->verdict == wire::Verdict::committed) return true;
    if (response->verdict == wire::Verdict::rolled_back) return false;

    // Any other verdict rejects only this request, and an earlier one whose response was lost may have been
    // accepted. Request a rollback, and report an unknown outcome unless the leader grants it.
    if (request_rollback()) return false;
  }

  leave_in_doubt(prepared);
  if (response) throw_verdict(*response, xid_, name_);
  throw in_doubt(xid_, name_, session_->last_error());
}

// Runs `task` on the XA branches in parallel, then on the barrier branches sequentially. Those come last
// because hooks have external effects, and because SQLite cannot finish a barrier branch while an XA branch
// is open.
void Transaction::for_each(const std::function<void(Enlisted&)>& task) {
  std::vector<std::function<void()>> tasks;
  for (Enlisted& enlisted : branches_) {
    if (!enlisted.id.is_barrier()) tasks.emplace_back([&] { task(enlisted); });
  }
  core_.run_parallel(std::move(tasks));

  for (Enlisted& enlisted : branches_) {
    if (enlisted.id.is_barrier()) task(enlisted);
  }
}

bool Transaction::may_prepare() const {
  return std::ranges::any_of(branches_, [](const Enlisted& enlisted) {
    return !enlisted.shared && enlisted.mode == access_mode::read_write;
  });
}

// Prepares all branches. If one fails, rolls back all of them.
std::vector<Transaction::Enlisted*> Transaction::prepare() {
  try {
    for_each([&](Enlisted& enlisted) {
      if (enlisted.shared) return;
      if (core_.clock().now() >= deadline_) throw deadline_passed(xid_, enlisted.resource, "be prepared");

      core_.before(step::prepare, enlisted.resource);
      TraceSpan preparing = span_.child("vow.prepare", xid_, enlisted.resource);
      enlisted.held = core_.phase_two().prepare(enlisted.resource, enlisted.id, enlisted.work);
      preparing.finish(enlisted.held ? "prepared" : "read_only");
      if (enlisted.held) core_.after(step::prepare, enlisted.resource);
    });
  } catch (...) {
    rollback();
    throw;
  }

  std::vector<Enlisted*> prepared;
  for (Enlisted& enlisted : branches_) {
    if (enlisted.held) prepared.push_back(&enlisted);
  }
  return prepared;
}

wire::CommitRequest Transaction::commit_request(const std::vector<Enlisted*>& prepared) const {
  wire::CommitRequest commit;
  commit.xid = xid_;
  if (is_registered_) return commit;  // The coordinator knows the branches and the name.

  for (const Enlisted* enlisted : prepared) commit.preparations.push_back(to_wire(enlisted->id));
  for (const preparation& enlisted : remote_branches()) {
    const wire::Preparation entry = to_wire(enlisted);
    // A shared branch is listed by every call that used it.
    const bool is_listed = std::ranges::find(commit.preparations, entry) != commit.preparations.end();
    if (!is_listed) commit.preparations.push_back(entry);
  }

  commit.sagas = sagas_;
  if (step_) commit.__set_step(*step_);
  commit.__set_name(name_);
  commit.labels = labels();
  commit.__isset.labels = !commit.labels.empty();
  if (!span_.traceparent().empty()) commit.__set_traceparent(span_.traceparent());
  return commit;
}

wire::RollbackRequest Transaction::rollback_request() const {
  wire::RollbackRequest rollback;
  rollback.xid = xid_;
  rollback.__set_name(name_);
  rollback.labels = labels();
  rollback.__isset.labels = !rollback.labels.empty();
  if (!span_.traceparent().empty()) rollback.__set_traceparent(span_.traceparent());
  if (!rollback_reason_.empty()) rollback.__set_reason(rollback_reason_);
  return rollback;
}

wire::Vote Transaction::vote_request(const Enlisted& enlisted, const Connection& connection) const {
  wire::Vote vote;
  vote.xid = xid_;
  vote.branch = enlisted.id.branch;
  vote.nonce = static_cast<std::int64_t>(enlisted.id.nonce);
  vote.resource = enlisted.resource;
  vote.vote_kind = wire::VoteKind::prepared;
  vote.session = connection.session();
  return vote;
}

// In a native transaction, the request carries the votes of this process. It is idempotent, and is resent if the
// response is lost. Leaves `commit` as the last attempt has sent it.
std::optional<wire::TransactionResponse> Transaction::decide(wire::CommitRequest& commit,
                                                             const std::vector<Enlisted*>& prepared) {
  const std::vector<Enlisted*> voters = is_registered_ ? std::vector<Enlisted*>() : prepared;

  // Usually this saves the second request. With a branch of its own, the initiator would wait for itself. The
  // wait is short, because the outcome is unknown until it ends.
  constexpr std::chrono::milliseconds max_first_wait{100};
  const bool has_only_remote_branches = prepared.empty() && !commit.preparations.empty();
  const std::chrono::milliseconds wait = has_only_remote_branches
                                             ? std::min(options_.completion_timeout, max_first_wait)
                                             : std::chrono::milliseconds::zero();

  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    // Each attempt builds the votes again, because they name the session of its connection.
    commit.__set_votes({});
    for (const Enlisted* enlisted : voters) {
      core_.before(step::vote, enlisted->resource);
      commit.votes.push_back(vote_request(*enlisted, connection));
      core_.after(step::vote, enlisted->resource);
    }

    // An attempt with little time left must be able to return the verdict.
    const bool has_time = wait.count() > 0 && timeout > wait && !options_.stop.stop_requested();
    commit.wait_finished_ms = has_time ? static_cast<std::int32_t>(wait.count()) : 0;

    core_.before(step::commit);
    connection.client().commit(commit, timeout, done);
    core_.after(step::commit);
    core_.before(step::decide);
  };

  return session_->request(call, deadline_ + options_.outcome_timeout, options_.stop);
}

// Waits for remote branches, so that the caller can read its own writes. A failure here does not affect the
// commit.
void Transaction::wait_for_remote_branches(const wire::CommitRequest& decided) {
  const Instant until = core_.clock().now() + options_.completion_timeout;
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    const std::chrono::milliseconds wait = wait_time(until);
    wire::CommitRequest waiting = decided;
    waiting.wait_finished_ms = static_cast<std::int32_t>(wait.count());
    connection.client().commit(waiting, timeout + wait, done);
  };

  (void)session_->request_unless_stopped(call, until, options_.stop);
}

std::chrono::milliseconds Transaction::wait_time(Instant until) const {
  constexpr std::chrono::milliseconds max_wait = std::chrono::hours(1);  // the coordinator's limit
  const auto remaining = std::chrono::duration_cast<std::chrono::milliseconds>(until - core_.clock().now());
  return std::clamp(remaining, std::chrono::milliseconds(1), max_wait);
}

bool Transaction::request_rollback() {
  const wire::RollbackRequest rollback = rollback_request();
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().rollback(rollback, timeout, done);
  };

  rollback_response_ =
      session_->request(call, core_.clock().now() + core_.options().call_timeout, options_.stop);
  return rollback_response_ && rollback_response_->verdict == wire::Verdict::rolled_back;
}

void Transaction::finish_branch(Enlisted& enlisted, bool committed) {
  core_.before(step::finish, enlisted.resource);
  TraceSpan finishing = span_.child("vow.phase_two", xid_, enlisted.resource);
  if (committed) {
    enlisted.held->work->commit();
  } else {
    enlisted.held->work->rollback();
  }
  finishing.finish(committed ? "committed" : "rolled_back");
  core_.after(step::finish, enlisted.resource);

  const auto action = committed ? wire::Action::commit : wire::Action::rollback;
  core_.phase_two().mark_finished(*enlisted.held, action);
  core_.phase_two().acknowledge(enlisted.held->id, action, enlisted.held->resource);
}

// A branch that fails to finish stays held, and the coordinator keeps resending its command.
void Transaction::finish(bool committed) {
  for_each([&](Enlisted& enlisted) {
    if (!enlisted.held) return;

    try {
      finish_branch(enlisted, committed);
    } catch (const std::exception& failure) {
      core_.log(log_level::warning, fmt::format("cannot finish branch {} of {}, will retry: {}",
                                                enlisted.resource, xid_, without_retry_advice(failure)));
      core_.phase_two().release(*enlisted.held);
    }
    enlisted.held.reset();
  });
}

void Transaction::leave_in_doubt(const std::vector<Enlisted*>& prepared) {
  callbacks_.reset();  // The outcome is unknown, and the callbacks' captures may not outlive the caller.
  for (Enlisted* enlisted : prepared) {
    const auto held = std::exchange(enlisted->held, nullptr);
    core_.phase_two().release(*held);
  }
}

void Transaction::rollback() {
  close();
  const bool was_finished = std::exchange(state_, State::finished) == State::finished;

  // A crashed client only drops its branches, and a forked child must not use its parent's connections.
  if (core_.is_dead() || !core_.is_owner_process()) {
    branches_.clear();
    return;
  }
  if (tracker_) (void)tracker_->finish();

  // Other services may hold branches. Notify the coordinator before blocking on local databases, unless that
  // would release named locks that protect work not yet rolled back.
  const bool aborts = aborts_on_failure_.exchange(false);
  const bool is_known_elsewhere = !was_finished && (!calls_.empty() || lock_requested_);
  const bool needs_remote_rollback = is_initiator() && (aborts || is_known_elsewhere);
  if (aborts && is_initiator()) is_rolling_back_ = true;
  const auto notify = [this]() -> CoordinatorSession::Send {
    return [request = rollback_request(), timeout = core_.options().call_timeout](Connection& connection) {
      connection.client().rollback(request, timeout,
                                   [](const rpc::CallResult<wire::TransactionResponse>&) {});
    };
  };
  std::shared_ptr<CoordinatorSession::Send> notification;
  if (needs_remote_rollback && !lock_requested_) notification = session_->on_each_connection(notify());

  for_each([&](Enlisted& enlisted) { roll_back_branch(enlisted); });
  run_completion_callbacks(/*is_committed=*/false);

  // The local work is rolled back. Replace the notification with a request that waits for its response.
  notification.reset();
  try {
    if (aborts && !is_initiator()) refuse();

    // After a short outage, the leader would keep the branches of called services until the deadline.
    if (needs_remote_rollback && !request_rollback() && !rollback_response_)
      session_->on_next_connection(notify());
  } catch (const std::exception& failure) {
    core_.log(log_level::warning,
              fmt::format("{} will be rolled back at its deadline: {}", xid_, without_retry_advice(failure)));
  }

  if (!was_finished) span_.finish("rolled_back");
}

void Transaction::roll_back_branch(Enlisted& enlisted) {
  try {
    if (enlisted.held) {
      finish_branch(enlisted, /*committed=*/false);
    } else if (enlisted.active_branch() != nullptr) {
      roll_back_unprepared(*enlisted.active_branch());
    }
  } catch (const std::exception& failure) {
    core_.log(log_level::warning, fmt::format("cannot roll back branch {} of {} yet: {}", enlisted.resource,
                                              xid_, without_retry_advice(failure)));
    if (enlisted.held) core_.phase_two().release(*enlisted.held);
  }

  // PhaseTwo notifies a prepared branch when that branch is finished.
  if (!enlisted.held && enlisted.active_branch() != nullptr) {
    enlisted.active_branch()->notify_completion(false);
  }

  enlisted.held.reset();
  enlisted.work.reset();
  if (enlisted.shared) {
    enlisted.shared.reset();
    core_.shared().drop(xid_, enlisted.id.branch);
  }
}

void Transaction::roll_back_unprepared(branch& work) {
  try {
    work.rollback();
  } catch (const misuse& failure) {
    core_.log(log_level::error, failure.what());  // The application may no longer be waiting for a result.

    const std::lock_guard lock(mutex_);
    escaped_work_ = std::current_exception();
  }
}

void Transaction::add_callback(bool if_committed, std::function<void()> callback) {
  const auto lock = lock_open(name_);
  if (!callbacks_) callbacks_ = std::make_shared<CompletionCallbacks>();
  callbacks_->add(if_committed, std::move(callback));
}

void Transaction::run_completion_callbacks(bool is_committed) {
  if (const auto callbacks = std::exchange(callbacks_, nullptr)) {
    run_callbacks(core_, *callbacks, is_committed);
  }
}

void Transaction::defer_callbacks() {
  const auto callbacks = std::exchange(callbacks_, nullptr);
  if (!callbacks) return;

  std::vector<branch*> unfinished;
  for (const Enlisted& enlisted : branches_) {
    if (enlisted.held) unfinished.push_back(enlisted.held->work.get());
    if (enlisted.shared) unfinished.push_back(enlisted.shared->work.get());
  }

  callbacks->expect_branches(unfinished.size());
  for (branch* enlisted : unfinished) {
    // Run the callbacks on the pool, because the notifying thread has more branches to finish.
    enlisted->on_completion([callbacks, &core = core_](std::optional<bool> is_committed) {
      if (const auto outcome = callbacks->on_branch_finished(is_committed)) {
        core.tasks().post([callbacks, outcome, &core] { run_callbacks(core, *callbacks, *outcome); });
      }
    });
  }
}

}  // namespace vow::sdk
