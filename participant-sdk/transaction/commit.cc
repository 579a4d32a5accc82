// How a transaction ends: its branches prepare and vote, the coordinator decides, the branches end.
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
      if (runtime.is_dead()) throw;  // a test has ended the client
      problem = "what it threw is no std::exception";
    }
    runtime.log(log_level::warning, fmt::format("what was to be done after a {} failed: {}",
                                                is_committed ? "commit" : "rollback", problem));
  }
}

}  // namespace

// A part sends its votes one by one and waits for each answer: each must count before the caller is answered.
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
    // The vote is sent although it may be too late. Nobody else would tell this process so, and what it has
    // prepared would keep others waiting until the next recovery.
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
  leave_in_doubt(prepared);  // the coordinator says how it ends
  return all;
}

// If the coordinator does not accept the enlistment, the shared work is lost together with the work of this
// call, and the transaction can only roll back.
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

// Nobody else knows of this transaction, so nobody else has to be asked. The coordinator takes an id of its own that it never
// heard of for that of a transaction which is rolled back. So this one gets an id that is no coordinator's.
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
  // The branches that others prepared when they were asked to were all read-only.
  if (answer && answer->verdict == wire::Verdict::nothing_to_commit && !is_of_saga()) return;
  const bool is_final = answer && (answer->verdict == wire::Verdict::committed ||
                                   answer->verdict == wire::Verdict::rolled_back);
  // This request was not accepted, but an earlier one whose answer was lost may have been. Only a rollback
  // makes the outcome certain.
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

// Branches run at the same time, since each waits for a database of its own. Recorded branches come last, one
// after the other: hooks act outside of all databases, and a SQLite database lets nobody end recorded
// branches while it has a branch of its own.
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

// Prepares all branches or none: if one cannot be prepared, the others are rolled back.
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
    // Each call that shares a branch has named it.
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

// The votes are sent before the commit request, on the same connection, so all of it takes one round trip. If
// the answer is lost, all of it is sent again; a repetition has the same effect.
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

// The caller can then read its own writes everywhere. The transaction is committed, even if this wait fails.
void transaction::wait_for_others(const wire::Commit& decided) {
  const Instant until = core_.clock().now() + options_.completion_timeout;
  const auto call = [&](Connection& connection, rpc::CallTimeout timeout, const auto& done) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until - core_.clock().now());
    wire::Commit waiting = decided;
    constexpr std::int64_t an_hour_ms = 3'600'000;  // longer than that the coordinator keeps nobody waiting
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

// A branch that cannot be ended now stays held: the coordinator asks for its end again and again.
void transaction::finish(bool committed) {
  for_each([&](Enlisted& one) {
    if (!one.held) return;
    try {
      end(one, committed);
    } catch (const std::exception& problem) {
      core_.log(log_level::warning, fmt::format("{} of {} could not be ended now and will be later: {}",
                                                one.resource, xid_, without_retry_advice(problem)));
      core_.phase_two().release(*one.held);
    }
    one.held.reset();
  });
}

void transaction::leave_in_doubt(const std::vector<Enlisted*>& prepared) {
  afterwards_.reset();  // who has asked for it is told that the outcome is unknown, and may be gone later
  for (Enlisted* one : prepared) core_.phase_two().release(*std::exchange(one->held, nullptr));
}

void transaction::rollback() {
  const bool was_over = std::exchange(state_, State::ended) == State::ended;
  // As a process that is killed loses them. The child of a fork() may not touch its parent's connections.
  if (core_.is_dead() || !core_.is_of_this_process()) return branches_.clear();
  if (work_) (void)work_->ends();
  // Other services may hold branches of it. They are told before anybody waits for a database here, unless that would
  // release named locks under which work is still to be undone.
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
      core_.log(log_level::warning, fmt::format("{} of {} could not be rolled back now: {}", one.resource,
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
              fmt::format("{} is left to its deadline: {}", xid_, without_retry_advice(problem)));
  }
}

// --- what is wanted afterwards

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
    // Not on the thread that tells: it has more branches to end.
    one->when_ended([wanted, &core = core_](std::optional<bool> is_committed) {
      if (const auto end = wanted->told(is_committed))
        core.tasks().post([wanted, end, &core] { run_afterwards(core, *wanted, *end); });
    });
  }
}

void transaction::fail(const wire::Answer& answer) const { throw_verdict(answer, xid_, name_); }

}  // namespace vow::sdk
