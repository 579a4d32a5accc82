// The commit protocol: branches prepare and vote, the coordinator decides, and the branches finish.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/support/errors.h"
#include "participant-sdk/transaction/transaction.h"

namespace vow::sdk {
namespace {

wire::Preparation on_wire(const preparation& as) {
  wire::Preparation one;
  one.branch = as.branch;
  one.nonce = static_cast<std::int64_t>(as.nonce);
  return one;
}

void run_afterwards(const Runtime& runtime, const Afterwards& of, bool is_committed) {
  for (const auto& work : of.wanted(is_committed)) {
    std::string problem;
    try {
      work();
      continue;
    } catch (const std::exception& why) {
      problem = without_retry_advice(why);
    } catch (...) {
      if (runtime.is_dead()) throw;  // injected crash
      problem = "unknown exception (not a std::exception)";
    }
    runtime.log(log_level::warning, fmt::format("an after_{} callback failed: {}",
                                                is_committed ? "commit" : "rollback", problem));
  }
}

}  // namespace

// A participant waits for each vote to be accepted before it responds to its caller.
std::vector<preparation> transaction::vote() {
  core_.check_process();
  work_before_prepare();
  stay();
  check_calls();
  state_ = State::committing;
  const std::vector<Enlisted*> prepared = prepare();
  leave_afterwards_to_branches();
  std::vector<preparation> all = called();
  const std::vector<preparation> shared = leave_to_others();
  all.insert(all.end(), shared.begin(), shared.end());
  for (Enlisted* one : prepared) {
    all.push_back(one->as);
    const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
      connection.client().vote(vote_of(*one, connection), timeout, done);
    };
    // Vote even after the deadline. Only the response tells this process to roll back; otherwise the branch
    // would keep its locks until the next recovery scan.
    core_.before(step::vote, one->resource);
    const auto answer = core_.link().ask(call, deadline_ + core_.options().call_timeout, options_.stop);
    core_.after(step::vote, one->resource);
    if (answer && answer->verdict == wire::Verdict::taken) continue;
    state_ = State::ended;
    if (answer && answer->verdict == wire::Verdict::rolled_back) {
      finish(false);
      fail(*answer);
    }
    leave_in_doubt(prepared);
    if (answer) fail(*answer);
    throw in_doubt(xid_, name_, core_.link().problem());
  }
  state_ = State::ended;
  leave_in_doubt(prepared);  // The coordinator will send the outcome.
  return all;
}

// If the coordinator rejects the enlistment, the work of this and earlier calls is lost, and the transaction
// can only roll back.
std::vector<preparation> transaction::leave_to_others() {
  std::vector<preparation> all;
  for (Enlisted& one : branches_) {
    if (!one.shared) continue;
    const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
      wire::Enlistment enlistment;
      enlistment.xid = xid_;
      enlistment.branch = one.as.branch;
      enlistment.resource = one.resource;
      enlistment.session = connection.session();
      enlistment.enlistment = static_cast<std::int64_t>(one.shared->enlistment);
      connection.client().enlist(enlistment, timeout, done);
    };
    const auto answer = core_.link().ask(call, deadline_, options_.stop);
    if (!answer) throw in_doubt(xid_, name_, core_.link().problem());
    if (answer->verdict != wire::Verdict::taken) fail(*answer);
    all.push_back({xid_, one.as.branch, 0});
  }
  for (Enlisted& one : branches_) {
    if (one.shared) core_.shared().put(std::move(one.shared));
  }
  return all;
}

// Commits in one phase, because no other party knows the transaction. The xid's cluster id is cleared, since
// a coordinator would presume a rollback for one of its own xids that it never saw.
void transaction::commit_alone() {
  Enlisted& only = branches_.front();
  txn::Xid xid = *txn::parse_xid(xid_);
  xid.cell = 0;
  only.as.xid = xid_ = txn::to_string(xid);
  core_.before(step::end, only.resource);
  state_ = State::ended;
  try {
    only.work->commit_alone(only.as);
  } catch (const outcome_unknown&) {
    afterwards_.reset();
    core_.outcomes().add_in_doubt(only.as, only.resource);
    throw;
  }
  core_.after(step::end, only.resource);
}

void transaction::commit() {
  commit_here();
  has_ended(true);
}

void transaction::commit_here() {
  if (state_ != State::working) throw is_over(xid_, name_);
  core_.check_process();
  work_before_prepare();
  stay();
  check_calls();
  state_ = State::committing;
  const bool is_alone = branches_.size() == 1 && calls_.empty() && !branches_.front().shared;
  const bool may_be_asked_for = (is_told_ && has_coordinator_) || is_of_saga();
  if (is_alone && !may_be_asked_for && branches_.front().work->can_commit_alone()) return commit_alone();
  if (!branches_.empty() || is_of_saga()) need_coordinator();
  const std::vector<Enlisted*> prepared = prepare();
  const std::vector<preparation> elsewhere = called();
  if (prepared.empty() && elsewhere.empty() && !is_of_saga() && !has_asked_for_lock_) {
    state_ = State::ended;
    return;
  }
  const auto answer = decide(prepared);
  core_.after(step::decide);
  state_ = State::ended;
  // All shared branches turned out to be read-only.
  if (answer && answer->verdict == wire::Verdict::nothing_to_commit && !is_of_saga()) return;
  const bool is_final = answer && (answer->verdict == wire::Verdict::committed ||
                                   answer->verdict == wire::Verdict::rolled_back);
  // This request was rejected, but an earlier one whose response was lost may have been accepted. Only an
  // explicit rollback makes the outcome certain.
  const bool is_undone = answer && !is_final && undo_at_coordinator();
  if (!is_final && !is_undone) {
    leave_in_doubt(prepared);
    if (answer) fail(*answer);
    throw in_doubt(xid_, name_, core_.link().problem());
  }
  const bool committed = is_final && answer->verdict == wire::Verdict::committed;
  finish(committed);
  if (is_undone) throw not_accepted(*answer, xid_, name_);
  if (!committed) fail(*answer);
  if (!elsewhere.empty()) wait_for_others(commit_of(prepared));
}

// Runs `task` on the XA branches in parallel, then on the recorded branches sequentially. Those come last
// because hooks have external effects, and because SQLite cannot finish a recorded branch while an XA branch
// is open.
void transaction::for_each(const std::function<void(Enlisted&)>& task) {
  std::vector<std::function<void()>> tasks;
  for (Enlisted& one : branches_) {
    if (!one.as.is_recorded()) tasks.emplace_back([&] { task(one); });
  }
  core_.side_by_side(std::move(tasks));
  for (Enlisted& one : branches_) {
    if (one.as.is_recorded()) task(one);
  }
}

// Prepares all branches. If one fails, rolls back all of them.
std::vector<transaction::Enlisted*> transaction::prepare() {
  try {
    for_each([&](Enlisted& one) {
      if (one.shared) return;
      if (core_.clock().now() >= deadline_) throw too_late(xid_, one.resource, "be prepared");
      core_.before(step::prepare, one.resource);
      one.held = core_.phase_two().prepare(one.resource, one.as, one.work);
      if (!one.held) return;
      one.as = one.held->as;
      core_.after(step::prepare, one.resource);
    });
  } catch (...) {
    rollback();
    throw;
  }
  std::vector<Enlisted*> prepared;
  for (Enlisted& one : branches_) {
    if (one.held) prepared.push_back(&one);
  }
  return prepared;
}

wire::Commit transaction::commit_of(const std::vector<Enlisted*>& prepared) const {
  wire::Commit commit;
  commit.xid = xid_;
  for (const Enlisted* one : prepared) commit.preparations.push_back(on_wire(one->as));
  for (const preparation& one : called()) {
    const wire::Preparation named = on_wire(one);
    // A shared branch is listed by every call that used it.
    if (std::find(commit.preparations.begin(), commit.preparations.end(), named) == commit.preparations.end())
      commit.preparations.push_back(named);
  }
  commit.sagas = sagas_;
  if (step_) commit.__set_step(*step_);
  commit.__set_name(name_);
  return commit;
}

wire::Rollback transaction::rollback_of_all() const {
  wire::Rollback rollback;
  rollback.xid = xid_;
  rollback.__set_name(name_);
  if (!why_undone_.empty()) rollback.__set_why(why_undone_);
  return rollback;
}

wire::Vote transaction::vote_of(const Enlisted& one, const Connection& on) const {
  wire::Vote vote;
  vote.xid = xid_;
  vote.branch = one.as.branch;
  vote.nonce = static_cast<std::int64_t>(one.as.nonce);
  vote.resource = one.resource;
  vote.ballot = wire::Ballot::prepared;
  vote.session = on.session();
  return vote;
}

// Pipelines the votes and the commit request on one connection, in a single round trip. All are idempotent
// and are resent if the response is lost.
std::optional<wire::Answer> transaction::decide(const std::vector<Enlisted*>& prepared) {
  const wire::Commit commit = commit_of(prepared);
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    for (const Enlisted* one : prepared) {
      core_.before(step::vote, one->resource);
      connection.client().vote(vote_of(*one, connection), timeout,
                               [](const rpc::CallResult<wire::Answer>&) {});
      core_.after(step::vote, one->resource);
    }
    core_.before(step::commit);
    connection.client().commit(commit, timeout, done);
    core_.after(step::commit);
    core_.before(step::decide);
  };
  return core_.link().ask(call, deadline_ + options_.outcome_timeout, options_.stop);
}

// Waits for remote branches, so that the caller can read its own writes. A failure here does not affect the
// commit.
void transaction::wait_for_others(const wire::Commit& decided) {
  const Instant until = core_.clock().now() + options_.completion_timeout;
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until - core_.clock().now());
    wire::Commit waiting = decided;
    constexpr std::int64_t an_hour_ms = 3'600'000;  // the coordinator's maximum wait
    waiting.wait_finished_ms =
        static_cast<std::int32_t>(std::clamp<std::int64_t>(left.count(), 1, an_hour_ms));
    connection.client().commit(waiting, timeout + std::max(left, std::chrono::milliseconds(0)), done);
  };
  (void)core_.link().ask_unless_stopped(call, until, options_.stop);
}

bool transaction::undo_at_coordinator() {
  const wire::Rollback rollback = rollback_of_all();
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    connection.client().rollback(rollback, timeout, done);
  };
  const auto undone =
      core_.link().ask(call, core_.clock().now() + core_.options().call_timeout, options_.stop);
  return undone && undone->verdict == wire::Verdict::rolled_back;
}

void transaction::end(Enlisted& one, bool committed) {
  core_.before(step::end, one.resource);
  committed ? one.held->work->commit() : one.held->work->rollback();
  core_.after(step::end, one.resource);
  const auto action = committed ? wire::Action::commit : wire::Action::rollback;
  core_.phase_two().mark_finished(*one.held, action);
  core_.phase_two().acknowledge(one.held->as, action, one.held->resource);
}

// A branch that fails to finish stays held, and the coordinator keeps resending its command.
void transaction::finish(bool committed) {
  for_each([&](Enlisted& one) {
    if (!one.held) return;
    try {
      end(one, committed);
    } catch (const std::exception& problem) {
      core_.log(log_level::warning, fmt::format("cannot finish branch {} of {}, will retry: {}",
                                                one.resource, xid_, without_retry_advice(problem)));
      core_.phase_two().release(*one.held);
    }
    one.held.reset();
  });
}

void transaction::leave_in_doubt(const std::vector<Enlisted*>& prepared) {
  afterwards_.reset();  // The outcome is unknown, and the callbacks' captures may not outlive the caller.
  for (Enlisted* one : prepared) core_.phase_two().release(*std::exchange(one->held, nullptr));
}

void transaction::rollback() {
  const bool was_over = std::exchange(state_, State::ended) == State::ended;
  // A crashed client only drops its branches, and a forked child must not use its parent's connections.
  if (core_.is_dead() || !core_.is_of_this_process()) return branches_.clear();
  if (work_) (void)work_->ends();
  // Other services may hold branches. Notify the coordinator before blocking on local databases, unless that
  // would release named locks that protect work not yet rolled back.
  const bool others_hold_it = !was_over && path_ == root_path && (!calls_.empty() || has_asked_for_lock_);
  std::shared_ptr<Link::Send> telling;
  if (others_hold_it && !has_asked_for_lock_) {
    telling = core_.link().on_each_connection(
        [request = rollback_of_all(), timeout = core_.options().call_timeout](Connection& connection) {
          connection.client().rollback(request, timeout, [](const rpc::CallResult<wire::Answer>&) {});
        });
  }
  for_each([&](Enlisted& one) {
    try {
      if (one.held) {
        end(one, false);
      } else if (one.at_work() != nullptr) {
        one.at_work()->rollback();
      }
    } catch (const std::exception& problem) {
      core_.log(log_level::warning, fmt::format("cannot roll back branch {} of {} yet: {}", one.resource,
                                                xid_, without_retry_advice(problem)));
      if (one.held) core_.phase_two().release(*one.held);
    }
    if (!one.held && one.at_work() != nullptr) one.at_work()->has_ended(false);
    one.held.reset();
    one.work.reset();
    if (std::exchange(one.shared, nullptr)) core_.shared().drop(xid_, one.as.branch);
  });
  has_ended(false);
  if (!others_hold_it) return;
  telling.reset();
  try {
    (void)undo_at_coordinator();
  } catch (const std::exception& problem) {
    core_.log(log_level::warning,
              fmt::format("{} will be rolled back at its deadline: {}", xid_, without_retry_advice(problem)));
  }
}

void transaction::afterwards(bool if_committed, std::function<void()> work) {
  if (state_ != State::working) throw is_over(xid_, name_);
  if (!afterwards_) afterwards_ = std::make_shared<Afterwards>();
  afterwards_->add(if_committed, std::move(work));
}

void transaction::has_ended(bool is_committed) {
  if (const auto wanted = std::exchange(afterwards_, nullptr)) run_afterwards(core_, *wanted, is_committed);
}

void transaction::leave_afterwards_to_branches() {
  const auto wanted = std::exchange(afterwards_, nullptr);
  if (!wanted) return;
  std::vector<branch*> all;
  for (const Enlisted& one : branches_) {
    if (one.held) all.push_back(one.held->work.get());
    if (one.shared) all.push_back(one.shared->work.get());
  }
  wanted->wait_for(all.size());
  for (branch* one : all) {
    // Run the callbacks on the pool, because the notifying thread has more branches to finish.
    one->when_ended([wanted, &core = core_](std::optional<bool> is_committed) {
      if (const auto end = wanted->told(is_committed))
        core.tasks().post([wanted, end, &core] { run_afterwards(core, *wanted, *end); });
    });
  }
}

void transaction::fail(const wire::Answer& answer) const { throw_verdict(answer, xid_, name_); }

}  // namespace vow::sdk
