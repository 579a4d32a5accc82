#include "participant-sdk/cpp/transaction/parts/branches.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

branch& Branches::begin(const std::string& resource, std::string name, access_mode mode, const Make& make) {
  preparation id{context_.xid, std::move(name), context_.core.random_nonce()};

  context_.core.before(step::enlist, resource);
  auto work = make(id);
  branch& added = add({.resource = resource, .id = std::move(id), .work = std::move(work), .mode = mode});
  context_.core.after(step::enlist, resource);
  return added;
}

branch& Branches::add(Enlisted enlisted) {
  const auto lock = gate_.lock();
  all_.push_back(std::move(enlisted));
  return *all_.back().active_branch();
}

branch* Branches::find(const Gate::Lock&, const std::string& resource) const {
  const auto found = std::ranges::find_if(
      all_, [&](const Enlisted& b) { return b.resource == resource && !b.id.is_barrier(); });
  return found == all_.end() ? nullptr : found->active_branch();
}

bool Branches::is_read_only(const std::string& resource) const {
  const auto lock = gate_.lock_open(resource);
  return std::ranges::any_of(
      all_, [&](const Enlisted& b) { return b.resource == resource && b.mode == access_mode::read_only; });
}

std::string Branches::next_barrier_name(const Gate::Lock&, const std::string& resource) {
  return barrier_branch_name(context_.path, resource, barrier_branches_++);
}

bool Branches::is_transient(const std::exception& thrown) const {
  return std::any_of(all_.begin(), all_.end(), [&](const Enlisted& b) {
    return b.active_branch() && b.active_branch()->is_transient(thrown);
  });
}

bool Branches::may_prepare() const {
  return std::ranges::any_of(all_, [](const Enlisted& enlisted) {
    return !enlisted.shared && enlisted.mode == access_mode::read_write;
  });
}

// Runs `task` on the XA branches in parallel, then on the barrier branches sequentially. Those come last
// because hooks have external effects, and because SQLite cannot finish a barrier branch while an XA branch
// is open.
void Branches::for_each(const std::function<void(Enlisted&)>& task) {
  std::vector<std::function<void()>> tasks;
  for (Enlisted& enlisted : all_) {
    if (!enlisted.id.is_barrier()) tasks.emplace_back([&] { task(enlisted); });
  }
  context_.core.run_parallel(std::move(tasks));

  for (Enlisted& enlisted : all_) {
    if (enlisted.id.is_barrier()) task(enlisted);
  }
}

std::vector<Enlisted*> Branches::prepare() {
  ClientCore& core = context_.core;
  for_each([&](Enlisted& enlisted) {
    if (enlisted.shared) return;
    context_.check_deadline(enlisted.resource, "be prepared");

    // The command that prepares a shared branch has the same check.
    if (enlisted.mode == access_mode::read_write) {
      if (const auto pin = core.resources().pin(enlisted.resource)) pin->role.require_database(context_.xid);
    }

    core.before(step::prepare, enlisted.resource);
    TraceSpan preparing = context_.span.child("vow.prepare", context_.xid, enlisted.resource);
    enlisted.held = core.phase_two().prepare(enlisted.resource, enlisted.id, enlisted.work);
    preparing.finish(enlisted.held ? "prepared" : "read_only");
    if (enlisted.held) core.after(step::prepare, enlisted.resource);
  });

  std::vector<Enlisted*> prepared;
  for (Enlisted& enlisted : all_) {
    if (enlisted.held) prepared.push_back(&enlisted);
  }
  return prepared;
}

void Branches::finish(bool committed) {
  for_each([&](Enlisted& enlisted) {
    if (!enlisted.held) return;

    try {
      finish_branch(enlisted, committed);
    } catch (const std::exception& failure) {
      context_.core.log(log_level::warning,
                        fmt::format("cannot finish branch {} of {}, will retry: {}", enlisted.resource,
                                    context_.xid, without_retry_advice(failure)));
      context_.core.phase_two().release(*enlisted.held);
      has_unfinished_ = true;
      if (enlisted.id.is_barrier()) has_unfinished_action_ = true;
    }
    enlisted.held.reset();
  });
}

void Branches::finish_branch(Enlisted& enlisted, bool committed) {
  context_.core.before(step::finish, enlisted.resource);
  TraceSpan finishing = context_.span.child("vow.phase_two", context_.xid, enlisted.resource);
  if (committed) {
    enlisted.held->work->commit();
  } else {
    enlisted.held->work->rollback();
  }
  finishing.finish(committed ? "committed" : "rolled_back");
  context_.core.after(step::finish, enlisted.resource);

  const auto action = committed ? wire::Action::commit : wire::Action::rollback;
  context_.core.phase_two().mark_finished(*enlisted.held, action);
  context_.core.phase_two().acknowledge(enlisted.held->id, action, enlisted.held->resource);
}

void Branches::release(const Enlisted* end) {
  for (Enlisted& enlisted : all_) {
    if (&enlisted == end) return;
    if (const auto held = std::exchange(enlisted.held, nullptr)) context_.core.phase_two().release(*held);
  }
}

void Branches::roll_back() {
  for_each([&](Enlisted& enlisted) { roll_back_branch(enlisted); });
}

void Branches::roll_back_branch(Enlisted& enlisted) {
  try {
    if (enlisted.held) {
      finish_branch(enlisted, /*committed=*/false);
    } else if (enlisted.active_branch() != nullptr) {
      roll_back_unprepared(*enlisted.active_branch());
    }
  } catch (const std::exception& failure) {
    context_.core.log(log_level::warning,
                      fmt::format("cannot roll back branch {} of {} yet: {}", enlisted.resource, context_.xid,
                                  without_retry_advice(failure)));
    if (enlisted.held) context_.core.phase_two().release(*enlisted.held);
    if (enlisted.id.is_barrier()) has_unfinished_action_ = true;
  }

  // PhaseTwo notifies a prepared branch when that branch is finished.
  if (!enlisted.held && enlisted.active_branch() != nullptr) {
    enlisted.active_branch()->notify_completion(false);
  }

  enlisted.held.reset();
  enlisted.work.reset();
  if (enlisted.shared) {
    enlisted.shared.reset();
    context_.core.shared().drop(context_.xid, enlisted.id.branch);
  }
}

void Branches::roll_back_unprepared(branch& work) {
  try {
    work.rollback();
  } catch (const misuse& failure) {
    context_.core.log(log_level::error,
                      failure.what());  // The application may no longer be waiting for a result.

    const auto lock = gate_.lock();
    escaped_work_ = std::current_exception();
  }
}

}  // namespace vow::sdk
