#include "participant-sdk/branch/phase_two.h"

#include <utility>

#include "participant-sdk/support/errors.h"

namespace vow::sdk {

// The branch is busy from before it appears in the database until release(), so recovery leaves it alone.
std::shared_ptr<HeldBranch> PhaseTwo::prepare(const std::string& resource, const preparation& as,
                                              std::unique_ptr<vow::branch>& work, std::uint64_t enlistment) {
  auto lock = runtime_.lock();
  const auto preparing = preparing_.insert(as.xid + as.branch);
  lock.unlock();
  auto found = ballot::read_only;
  const std::exception_ptr problem = exception_of([&] { found = work->prepare(); });
  std::shared_ptr<HeldBranch> held;
  if (!problem && found == ballot::prepared)
    held = std::make_shared<HeldBranch>(
        HeldBranch{resource, work->prepared_as(as), std::move(work), enlistment});
  lock.lock();
  preparing_.erase(preparing);
  if (held) held_[held->as.name()] = held;
  lock.unlock();
  if (problem) std::rethrow_exception(problem);
  if (!held) work->has_ended(std::nullopt);
  work.reset();
  return held;
}

std::shared_ptr<HeldBranch> PhaseTwo::claim_shared(const std::string& xid, const std::string& branch) {
  const auto lock = runtime_.lock();
  for (const auto& [name, held] : held_) {
    const bool matches = held->as.xid == xid && held->as.branch == branch && held->enlistment != 0;
    if (matches && !std::exchange(held->busy, true)) return held;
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

bool PhaseTwo::finish(const std::string& resource, const preparation& which, Action action) {
  const auto pin = resources_.pin(resource);
  if (!pin) throw std::runtime_error("this process no longer serves " + resource);
  if (which.nonce == 0) {  // A shared branch that is not prepared.
    shared_.rollback(which.xid, which.branch);
    return true;
  }
  std::shared_ptr<HeldBranch> held;
  {
    const auto lock = runtime_.lock();
    const std::string name = which.name();
    if (finished_.has(name, action)) return true;
    if (const auto at = held_.find(name); at != held_.end()) held = at->second;
    if (held && std::exchange(held->busy, true)) return false;
  }
  runtime_.before(step::end, resource);
  held ? finish_claimed(*held, action) : finish_by_name(*pin, which, action);
  runtime_.after(step::end, resource);
  return true;
}

void PhaseTwo::finish_by_name(const ResourceRegistry::Entry& resource, const preparation& which,
                              Action action) {
  if (action != wire::Action::commit && action != wire::Action::rollback)
    throw std::runtime_error("this process has no unprepared branch with this name");
  const bool commits = action == wire::Action::commit;
  if (!which.is_recorded())
    return commits ? resource.db.commit_prepared(which) : resource.db.rollback_prepared(which);
  // An application adds its actions after it has created the resource, and commands may arrive in between.
  constexpr std::chrono::seconds grace_period{5};
  while (true) {
    try {
      if (!resource.has_actions) throw action_unknown(which, "");
      return commits ? resource.actions.commit(which) : resource.actions.rollback(which);
    } catch (const error& why) {
      if (why.code() != "VOW-5010" || std::chrono::steady_clock::now() >= resource.added_at + grace_period)
        throw;
    }
    auto lock = runtime_.lock();
    const auto is_closing = [&] { return runtime_.is_stopping(lock) || resource.is_leaving; };
    if (runtime_.changed().wait_for(lock, std::chrono::milliseconds(20), is_closing))
      throw action_unknown(which, "");
  }
}

void PhaseTwo::finish_claimed(HeldBranch& branch, Action action) {
  try {
    action == wire::Action::commit ? branch.work->commit() : branch.work->rollback();
  } catch (...) {
    release(branch);
    throw;
  }
  mark_finished(branch, action);
}

void PhaseTwo::mark_finished(const HeldBranch& branch, Action action) {
  const std::string name = branch.as.name();
  {
    const auto lock = runtime_.lock();
    held_.erase(name);
    finished_.add(name, action);
  }
  branch.work->has_ended(action == wire::Action::commit);
}

void PhaseTwo::acknowledge(const preparation& which, Action action, const std::string& resource) {
  wire::Report report;
  report.xid = which.xid;
  report.preparation.branch = which.branch;
  report.preparation.nonce = static_cast<std::int64_t>(which.nonce);
  report.action = action;
  report.done = true;
  this->report(std::move(report), resource);
}

void PhaseTwo::report(wire::Report report, const std::string& resource) {
  runtime_.before(step::acknowledge, resource);
  link_.report(std::move(report));
  runtime_.after(step::acknowledge, resource);
}

bool PhaseTwo::defer_if_busy(const Lock&, const std::string& name, const wire::Command& command) {
  const auto at = held_.find(name);
  if (at == held_.end() || !at->second->busy) return false;
  at->second->deferred = command;
  return true;
}

bool PhaseTwo::is_busy(const preparation& which) const {
  const auto lock = runtime_.lock();
  const auto at = held_.find(which.name());
  return preparing_.contains(which.xid + which.branch) || (at != held_.end() && at->second->busy);
}

std::vector<preparation> PhaseTwo::unclaimed(const std::string& resource) const {
  const auto lock = runtime_.lock();
  std::vector<preparation> all;
  for (const auto& [name, branch] : held_) {
    if (!branch->busy && branch->resource == resource && all.size() < questions_max)
      all.push_back(branch->as);
  }
  return all;
}

std::vector<std::string> PhaseTwo::names() const {
  const auto lock = runtime_.lock();
  std::vector<std::string> names;
  for (const auto& [name, branch] : held_) names.push_back(name);
  return names;
}

std::vector<std::shared_ptr<HeldBranch>> PhaseTwo::take_all(const Lock&,
                                                            const std::optional<std::string>& resource) {
  std::vector<std::shared_ptr<HeldBranch>> all;
  for (const auto& [name, branch] : held_) {
    if (!resource || branch->resource == *resource) all.push_back(branch);
  }
  for (const auto& branch : all) held_.erase(branch->as.name());
  return all;
}

}  // namespace vow::sdk
