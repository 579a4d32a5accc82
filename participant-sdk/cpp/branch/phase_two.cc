// Decides which thread of this process finishes a prepared branch.
//
// Three threads may try: the one that runs the transaction, a worker with the leader's command, and recovery.
// The leader can send its command as soon as it has decided, so the command often arrives while the
// transaction's thread is still committing the same branch. Both would then use one branch object, and
// possibly one database connection, neither of which is thread-safe.
//
// A thread therefore claims a branch before it uses it, and the thread that prepares a branch has the claim
// from the start. A command for a claimed branch is kept until the claim is released, and a scan reports the
// branch as in use. Recently finished branches are remembered, so that a repeated command needs no statement.
// A branch that this process does not hold, such as one of a dead process, is finished by its name.
#include "participant-sdk/cpp/branch/phase_two.h"

#include <utility>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

// Marks the branch busy before the database prepares it, and keeps it busy until release(). Otherwise a
// recovery scan could list it as abandoned.
std::shared_ptr<HeldBranch> PhaseTwo::prepare(const std::string& resource, const preparation& id,
                                              std::unique_ptr<vow::branch>& work, std::uint64_t enlistment) {
  auto lock = runtime_.lock();
  const auto preparing = preparing_.insert(id.xid + id.branch);
  lock.unlock();

  auto vote = prepare_result::read_only;
  const std::exception_ptr failure = capture_exception([&] { vote = work->prepare(); });
  std::shared_ptr<HeldBranch> held;
  if (!failure && vote == prepare_result::prepared) {
    held = std::make_shared<HeldBranch>(HeldBranch{resource, id, std::move(work), enlistment});
    held->session = held->work->session_id();
  }

  // Move the branch from preparing_ to held_ in one critical section, so that it never appears unclaimed.
  lock.lock();
  preparing_.erase(preparing);
  if (held) held_[held->id.name()] = held;
  lock.unlock();

  if (failure) std::rethrow_exception(failure);
  // NOLINTNEXTLINE(bugprone-use-after-move): `work` was moved only if `held` is set
  if (!held) work->notify_completion(std::nullopt);
  work.reset();
  return held;
}

std::shared_ptr<HeldBranch> PhaseTwo::claim_shared(const std::string& xid, const std::string& branch) {
  const auto lock = runtime_.lock();
  for (const auto& [name, held] : held_) {
    const bool matches = held->id.xid == xid && held->id.branch == branch && held->enlistment != 0;
    if (!matches || held->busy) continue;
    held->busy = true;
    return held;
  }
  return nullptr;
}

void PhaseTwo::release(HeldBranch& branch) {
  auto lock = runtime_.lock();
  branch.busy = false;
  auto deferred = std::exchange(branch.deferred, std::nullopt);
  lock.unlock();
  if (deferred) redispatch_(*std::move(deferred));
}

bool PhaseTwo::finish(const std::string& resource, const preparation& id, Action action, Source source) {
  const auto pin = resources_.pin(resource);
  if (!pin) throw std::runtime_error("this process no longer serves " + resource);

  // The nonce 0 denotes a shared branch that is not prepared, which can only be rolled back.
  if (id.nonce == 0) {
    shared_.rollback(id.xid, id.branch);
    return true;
  }

  // Claim the branch if this process holds it.
  std::shared_ptr<HeldBranch> held;
  {
    const auto lock = runtime_.lock();
    const std::string name = id.name();
    if (finished_.contains(name, action)) return true;
    if (const auto it = held_.find(name); it != held_.end()) held = it->second;
    if (held) {
      if (held->busy) return false;
      held->busy = true;
    }
  }

  // Finish the branch. Do not probe the marker of a branch from a listing: it may belong to another resource,
  // so the probe would miss it, and report a committed branch as lost.
  runtime_.before(step::finish, resource);
  bool is_proven = true;
  if (held) {
    finish_claimed(*held, action);
  } else if (source == Source::listing && !id.is_barrier()) {
    is_proven = pin->db.finish_listed(id, action == wire::Action::commit);
  } else {
    finish_by_name(*pin, id, action);
  }
  runtime_.after(step::finish, resource);
  return is_proven;
}

void PhaseTwo::finish_by_name(const ResourceRegistry::Entry& resource, const preparation& id, Action action) {
  if (action != wire::Action::commit && action != wire::Action::rollback) {
    throw std::runtime_error("this process has no unprepared branch with this name");
  }
  const bool commits = action == wire::Action::commit;

  if (!id.is_barrier()) {
    if (commits) {
      resource.db.commit_prepared(id);
    } else {
      resource.db.rollback_prepared(id);
    }
    return;
  }

  // Retry an unknown action while the resource is new. An application adds its actions after it has created
  // the resource, and a command that arrives in between would otherwise fail.
  constexpr std::chrono::seconds grace_period{5};
  constexpr std::chrono::milliseconds retry_delay{20};
  while (true) {
    try {
      if (!resource.has_actions) throw action_unknown(id, "");
      if (commits) {
        resource.actions.commit(id);
      } else {
        resource.actions.rollback(id);
      }
      return;
    } catch (const error& cause) {
      if (cause.code() != action_unknown.code()) throw;
      if (std::chrono::steady_clock::now() >= resource.added_at + grace_period) throw;
    }

    auto lock = runtime_.lock();
    const auto is_closing = [&] { return runtime_.is_stopping(lock) || resource.is_removing; };
    if (runtime_.changed().wait_for(lock, retry_delay, is_closing)) throw action_unknown(id, "");
  }
}

void PhaseTwo::finish_claimed(HeldBranch& branch, Action action) {
  try {
    if (action == wire::Action::commit) {
      branch.work->commit();
    } else {
      branch.work->rollback();
    }
  } catch (...) {
    release(branch);
    throw;
  }
  mark_finished(branch, action);
}

void PhaseTwo::mark_finished(const HeldBranch& branch, Action action) {
  const std::string name = branch.id.name();
  {
    const auto lock = runtime_.lock();
    held_.erase(name);
    finished_.add(name, action);
  }
  branch.work->notify_completion(action == wire::Action::commit);
}

void PhaseTwo::acknowledge(const preparation& id, Action action, const std::string& resource) {
  wire::Report report;
  report.xid = id.xid;
  report.preparation.branch = id.branch;
  report.preparation.nonce = static_cast<std::int64_t>(id.nonce);
  report.action = action;
  report.completed = true;
  this->report(std::move(report), resource);
}

void PhaseTwo::report(wire::Report report, const std::string& resource, bool is_urgent) {
  runtime_.before(step::acknowledge, resource);
  clusters_.report(std::move(report), is_urgent);
  runtime_.after(step::acknowledge, resource);
}

bool PhaseTwo::defer_if_busy(const Lock&, const std::string& name, const wire::Command& command) {
  const auto it = held_.find(name);
  if (it == held_.end() || !it->second->busy) return false;
  it->second->deferred = command;
  return true;
}

bool PhaseTwo::is_busy(const preparation& id) const {
  const auto lock = runtime_.lock();
  const auto it = held_.find(id.name());
  return preparing_.contains(id.xid + id.branch) || (it != held_.end() && it->second->busy);
}

std::vector<preparation> PhaseTwo::unclaimed(const std::string& resource) const {
  const auto lock = runtime_.lock();
  std::vector<preparation> result;
  for (const auto& [name, branch] : held_) {
    if (!branch->busy && branch->resource == resource) result.push_back(branch->id);
  }
  return result;
}

void PhaseTwo::detach_unclaimed(const std::string& resource, const CoordinatorSession& cluster) {
  std::vector<std::shared_ptr<HeldBranch>> claimed;
  auto lock = runtime_.lock();
  for (const auto& [name, branch] : held_) {
    if (branch->resource != resource || clusters_.of(branch->id.xid) != &cluster) continue;
    if (branch->busy) continue;
    branch->busy = true;
    claimed.push_back(branch);
  }
  lock.unlock();

  for (const auto& branch : claimed) {
    branch->work->detach();
    release(*branch);
  }
}

std::vector<std::int64_t> PhaseTwo::sessions(const std::string& xid, const std::string& resource) const {
  const auto lock = runtime_.lock();
  std::vector<std::int64_t> result;
  for (const auto& [name, branch] : held_) {
    if (branch->id.xid == xid && branch->resource == resource && branch->session != 0) {
      result.push_back(branch->session);
    }
  }
  return result;
}

std::vector<std::string> PhaseTwo::names() const {
  const auto lock = runtime_.lock();
  std::vector<std::string> names;
  for (const auto& [name, branch] : held_) names.push_back(name);
  return names;
}

std::vector<std::shared_ptr<HeldBranch>> PhaseTwo::take_all(const Lock&,
                                                            const std::optional<std::string>& resource) {
  std::vector<std::shared_ptr<HeldBranch>> result;
  for (const auto& [name, branch] : held_) {
    if (!resource || branch->resource == *resource) result.push_back(branch);
  }
  for (const auto& branch : result) held_.erase(branch->id.name());
  return result;
}

}  // namespace vow::sdk
