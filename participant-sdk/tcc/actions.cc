#include "participant-sdk/tcc/actions.h"

#include <optional>
#include <utility>

#include "participant-sdk/support/errors.h"

namespace vow::sdk {
namespace {

using record::row;
using record::state;

branch_info info_of(const preparation& as, const std::string& action, const Step* step = nullptr) {
  return {.xid = as.xid, .action = action, .branch = as.branch, .step = step};
}

// Throws the reason why a try is rejected. `found` is the conflicting row, or nullopt if the deadline has
// passed.
[[noreturn]] void refuse(const preparation& as, const std::optional<row>& found) {
  if (!found) throw too_late_for_database(as, "begin");
  if (found->state == state::cancelled) throw cancelled_before(as);
  if (found->state == state::committed) throw committed_before(as);
  throw already_prepared(attempted_before(found->which).about(), found->which);
}

class ActionBranch final : public branch {
 public:
  ActionBranch(Actions& in, std::shared_ptr<const known_action> what, preparation as, std::string bytes)
      : in_(in), what_(std::move(what)), as_(std::move(as)), bytes_(std::move(bytes)) {}

  ballot prepare() override {
    if (what_->kind == record::kind::hooks) {
      was_prepared_ = true;  // set first, because a failed prepare also needs a rollback
      in_.prepare(*what_, as_, bytes_);
    }
    return ballot::prepared;
  }
  void commit() override { in_.commit(as_); }
  void rollback() override {
    if (what_->kind == record::kind::tcc || was_prepared_) in_.rollback(as_);
  }

 private:
  Actions& in_;
  const std::shared_ptr<const known_action> what_;
  const preparation as_;
  const std::string bytes_;
  bool was_prepared_ = false;
};

}  // namespace

std::shared_ptr<const known_action> Actions::add(known_action one) {
  if (one.name.empty() || one.name.size() > 64)
    throw bad_options("an action name must have 1 to 64 characters", "choose a short name, such as \"reserve\"");
  const bool is_step = one.kind == record::kind::step;
  if (!one.attempt || (!is_step && (!one.confirm || !one.cancel)))
    throw bad_options("missing callback in action " + one.name,
                      "provide all three callbacks; use a no-op where there is nothing to do");
  const auto shared = std::make_shared<const known_action>(std::move(one));
  const std::lock_guard lock(mutex_);
  if (!known_.try_emplace(shared->name, shared).second)
    throw bad_options("action '" + shared->name + "' is already registered on this resource",
                      "register each action once, with a unique name");
  return shared;
}

std::shared_ptr<const known_action> Actions::known(const std::string& name) const {
  const std::lock_guard lock(mutex_);
  const auto at = known_.find(name);
  return at == known_.end() ? nullptr : at->second;
}

void Actions::run(End end, void* handle, const row& found, record::rows* table) const {
  const auto action = known(found.action);
  if (action == nullptr) throw action_unknown(found.which, " '" + found.action + "'");
  std::string bytes = found.payload;
  const std::optional<Step> step =
      table == nullptr ? std::nullopt : std::optional<Step>({*table, nullptr, resource_});
  (end == End::confirm ? action->confirm : action->cancel)(
      handle, info_of(found.which, found.action, step ? &*step : nullptr), bytes);
}

std::unique_ptr<branch> Actions::begin(const std::shared_ptr<const known_action>& what, const preparation& as,
                                       std::string_view bytes, transaction* of) {
  if (what->kind == record::kind::tcc) attempt(*what, as, std::string(bytes), of);
  return std::make_unique<ActionBranch>(*this, what, as, std::string(bytes));
}

void Actions::attempt(const known_action& what, const preparation& as, std::string bytes, transaction* of) {
  bool was_done = false;
  try {
    book_->transact(as, [&](void* handle, record::rows& table) {
      const row mine{as, what.kind, what.name, state::prepared, bytes};
      if (!table.add(mine)) refuse(as, table.find(as));
      const Step step{table, of, resource_};
      what.attempt(handle, info_of(as, what.name, &step), bytes);
      if (bytes != mine.payload) table.change(as, state::prepared, bytes);
      was_done = true;
    });
  } catch (const error& why) {
    if (!was_done || why.outcome() != outcome::unknown) throw;
    // No vote will be sent for this branch, so its rollback is certain.
    undo_now_or_later(as);
    throw attempt_in_doubt(as, without_retry_advice(why));
  }
}

// On failure, recovery rolls the branch back after the deadline.
void Actions::undo_now_or_later(const preparation& as) noexcept {
  try {
    rollback(as);
  } catch (const std::exception&) {
  }
}

void Actions::prepare(const known_action& what, const preparation& as, std::string bytes) {
  book_->transact(as, [&](void*, record::rows& table) {
    if (!table.add({as, what.kind, what.name, state::attempting, bytes})) refuse(as, table.find(as));
  });
  what.attempt(nullptr, info_of(as, what.name), bytes);
  bool was_overtaken = false;
  book_->transact(as, [&](void*, record::rows& table) {
    const auto found = table.find(as);
    was_overtaken = !found || found->which != as || found->state != state::attempting;
    if (!found) return what.cancel(nullptr, info_of(as, what.name), bytes);  // tombstone expired
    if (found && found->which == as) {
      // A rollback that ran concurrently with the hook may have missed its effects. The state change makes
      // that rollback run again.
      table.change(as, state::prepared, bytes);
    }
  });
  if (was_overtaken) throw cancelled_before(as);
}

bool Actions::end_hook(End end, const row& found) {
  run(end, nullptr, found);
  bool is_noted = false;
  book_->transact(found.which, [&](void*, record::rows& table) {
    const auto now = table.find(found.which);
    const state noted = end == End::confirm ? state::committed : state::cancelled;
    is_noted = !now || now->which != found.which || now->state == noted;
    if (is_noted || now->state != found.state) return;
    table.change(found.which, noted, {});
    is_noted = true;
  });
  return is_noted;
}

void Actions::commit(const preparation& as) {
  std::optional<row> hook;
  book_->transact(as, [&](void* handle, record::rows& table) {
    const auto found = table.find(as);
    const bool is_that = found && found->which == as;
    if (is_that && found->state == state::committed) return;
    if (!found) throw cannot_commit(as, "it has no record in this database");
    if (!is_that || found->state != state::prepared)
      throw cannot_commit(as, fmt::format("the database has {} in state {}", found->which.name(), name(found->state)));
    if (found->kind == record::kind::hooks) {
      hook = found;
      return;
    }
    run(End::confirm, handle, *found, &table);
    table.change(as, state::committed, {});
  });
  if (hook) (void)end_hook(End::confirm, *hook);
}

void Actions::rollback(const preparation& as) {
  std::optional<row> hook;
  do {
    hook.reset();
    book_->transact(as, [&](void* handle, record::rows& table) {
      if (table.add({as, record::kind::tcc, {}, state::cancelled, {}})) return;
      const auto found = table.find(as);
      // Without a row, the deadline has passed and no try can start. A row with another nonce means that this
      // branch never existed.
      if (!found || found->which != as || found->state == state::cancelled) return;
      if (found->state == state::committed) throw cannot_roll_back(as);
      if (found->kind == record::kind::hooks) {
        hook = found;
        return;
      }
      run(End::cancel, handle, *found, &table);
      table.change(as, state::cancelled, {});
    });
  } while (hook && !end_hook(End::cancel, *hook));
}

}  // namespace vow::sdk
