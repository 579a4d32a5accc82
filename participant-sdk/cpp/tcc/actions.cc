// Runs the callbacks of TCC actions and hooks, whose requests can be repeated and reordered.
//
// A try commits locally, so there is no prepared transaction that the database would finish only once.
// Suppose that a try is delayed, its transaction rolls back, and the cancel runs first. The cancel would
// release a reservation that does not exist, and the try would then make one that nothing releases. Likewise,
// a confirm that is repeated after a lost response would apply twice.
//
// Each branch therefore has a barrier row, which a TCC callback changes in the same local transaction as the
// application's rows. A confirm or cancel runs only if the row shows a try that is unfinished. A cancel that
// finds no row inserts a tombstone, on whose key the late try fails. A hook's effect cannot commit with the
// row, so a hook runs at least once instead. actions.h has the table of all cases.
#include "participant-sdk/cpp/tcc/actions.h"

#include <optional>
#include <utility>

#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/support/work_scope.h"

namespace vow::sdk {
namespace {

using record::row;
using record::state;

branch_info make_branch_info(const preparation& id, const std::string& action) {
  return {.xid = id.xid, .action = action, .branch = id.branch};
}

// Throws the reason why a try is rejected. `found` is the conflicting row, or nullopt if the deadline has
// passed.
[[noreturn]] void throw_rejected(const preparation& id, const std::optional<row>& found) {
  if (!found) throw database_deadline_passed(id, "begin");
  if (found->state == state::cancelled) throw already_cancelled(id);
  if (found->state == state::committed) throw already_committed(id);
  throw already_prepared(already_tried(found->id).info(), found->id);
}

class ActionBranch final : public branch {
 public:
  ActionBranch(Actions& actions, std::shared_ptr<const ActionDefinition> definition, preparation id,
               std::string payload)
      : actions_(actions),
        definition_(std::move(definition)),
        id_(std::move(id)),
        payload_(std::move(payload)) {}

  prepare_result prepare() override {
    if (definition_->kind == record::kind::hooks) {
      was_prepared_ = true;  // set first, because a failed prepare also needs a rollback
      actions_.prepare(*definition_, id_, payload_);
    }
    return prepare_result::prepared;
  }
  void commit() override { actions_.commit(id_); }
  void rollback() override {
    if (definition_->kind == record::kind::tcc || was_prepared_) actions_.rollback(id_);
  }

 private:
  Actions& actions_;
  const std::shared_ptr<const ActionDefinition> definition_;
  const preparation id_;
  const std::string payload_;
  bool was_prepared_ = false;
};

}  // namespace

void CallbackContext::run(const ActionDefinition::Function& callback, void* handle, branch_info info,
                          std::string& payload) const {
  const auto running = std::make_shared<bool>();
  info.step = this;
  info.lifetime = running;

  // A callback without a local transaction is idempotent, and may therefore run transactions of its own.
  std::optional<WorkScope> scope;
  if (rows != nullptr) {
    scope.emplace([this](const std::exception_ptr& cause) {
      if (!failure) failure = cause;
    });
  }

  callback(handle, info, payload);
  if (failure) std::rethrow_exception(failure);
}

std::shared_ptr<const ActionDefinition> Actions::add(ActionDefinition definition) {
  if (definition.name.empty() || definition.name.size() > 64) {
    throw bad_options("an action name must have 1 to 64 characters",
                      "choose a short name, such as \"reserve\"");
  }
  const bool is_step = definition.kind == record::kind::step;
  const bool can_finish = definition.on_confirm && definition.on_cancel;
  if (!definition.on_try || (!is_step && !can_finish)) {
    throw bad_options("missing callback in action " + definition.name,
                      "provide all three callbacks; use a no-op where there is nothing to do");
  }

  auto shared = std::make_shared<const ActionDefinition>(std::move(definition));
  const std::lock_guard lock(mutex_);
  if (!definitions_.try_emplace(shared->name, shared).second) {
    throw bad_options("action '" + shared->name + "' is already registered on this resource",
                      "register each action once, with a unique name");
  }
  return shared;
}

std::shared_ptr<const ActionDefinition> Actions::find(const std::string& name) const {
  const std::lock_guard lock(mutex_);
  const auto it = definitions_.find(name);
  return it == definitions_.end() ? nullptr : it->second;
}

void Actions::run(Completion completion, void* handle, const row& found, record::rows* table) const {
  const auto action = find(found.action);
  if (action == nullptr) throw action_unknown(found.id, " '" + found.action + "'");

  std::string payload = found.payload;
  const bool is_confirm = completion == Completion::confirm;
  const CallbackContext context{.resource = resource_,
                                .rows = table,
                                .phase = is_confirm ? CallbackPhase::confirm : CallbackPhase::other};
  context.run(is_confirm ? action->on_confirm : action->on_cancel, handle,
              make_branch_info(found.id, found.action), payload);
}

std::unique_ptr<branch> Actions::begin(const std::shared_ptr<const ActionDefinition>& definition,
                                       const preparation& id, std::string_view payload, Transaction* txn) {
  if (definition->kind == record::kind::tcc) run_try(*definition, id, std::string(payload), txn);
  return std::make_unique<ActionBranch>(*this, definition, id, std::string(payload));
}

void Actions::run_try(const ActionDefinition& definition, const preparation& id, std::string payload,
                      Transaction* txn) {
  bool callback_ran = false;
  try {
    store_->transact(id, [&](void* handle, record::rows& table) {
      const row inserted{id, definition.kind, definition.name, state::prepared, payload};
      if (!table.add(inserted)) throw_rejected(id, table.find(id));

      const CallbackContext context{
          .resource = resource_, .rows = &table, .phase = CallbackPhase::try_action, .txn = txn};
      context.run(definition.on_try, handle, make_branch_info(id, definition.name), payload);
      if (payload != inserted.payload) table.update(id, state::prepared, payload);
      callback_ran = true;
    });
  } catch (const error& cause) {
    if (!callback_ran || cause.outcome() != outcome::unknown) throw;
    // The local commit got no response, so the row may exist. Cancel it now: no vote will be sent for this
    // branch, so its rollback is certain.
    try_rollback(id);
    throw try_in_doubt(id, without_retry_advice(cause));
  }
}

// On failure, recovery rolls the branch back after the deadline.
void Actions::try_rollback(const preparation& id) noexcept {
  try {
    rollback(id);
  } catch (const std::exception&) {
  }
}

void Actions::prepare(const ActionDefinition& definition, const preparation& id, std::string payload) {
  // Commit the row before the hook runs, so that recovery finds the branch if this process dies.
  store_->transact(id, [&](void*, record::rows& table) {
    const bool is_added = table.add({id, definition.kind, definition.name, state::attempting, payload});
    if (!is_added) throw_rejected(id, table.find(id));
  });

  const CallbackContext context{.resource = resource_};
  context.run(definition.on_try, nullptr, make_branch_info(id, definition.name), payload);

  // Record that the hook has finished, and find out whether a rollback has overtaken it.
  bool was_cancelled = false;
  store_->transact(id, [&](void*, record::rows& table) {
    const auto found = table.find(id);
    was_cancelled = !found || found->id != id || found->state != state::attempting;

    // Without a row, the branch was rolled back and its tombstone has expired. No later rollback can find the
    // branch, so undo the hook here.
    if (!found) {
      context.run(definition.on_cancel, nullptr, make_branch_info(id, definition.name), payload);
      return;
    }

    // Set the row to prepared even if it is cancelled. A rollback that ran concurrently with the hook may
    // have missed its effects, and the state change makes that rollback run again.
    if (found->id == id) table.update(id, state::prepared, payload);
  });
  if (was_cancelled) throw already_cancelled(id);
}

bool Actions::finish_hook(Completion completion, const row& found) {
  run(completion, nullptr, found);

  // Record the final state, unless the row has changed while the hook ran. The caller of a rollback then
  // repeats it; see prepare().
  bool is_recorded = false;
  store_->transact(found.id, [&](void*, record::rows& table) {
    const auto current = table.find(found.id);
    const state final_state = completion == Completion::confirm ? state::committed : state::cancelled;
    is_recorded = !current || current->id != found.id || current->state == final_state;
    if (is_recorded || current->state != found.state) return;
    table.update(found.id, final_state, {});
    is_recorded = true;
  });
  return is_recorded;
}

void Actions::commit(const preparation& id) {
  std::optional<row> hook;
  bool is_missing = false;
  store_->transact(id, [&](void* handle, record::rows& table) {
    const auto found = table.find(id);
    is_missing = !found;
    if (is_missing) return;

    // If an earlier attempt has committed the row, succeed. The standbys may still lack that commit, and a
    // failover would lose it. But find() has updated the row, so transact() returns only once they have it.
    const bool matches = found->id == id;
    if (matches && found->state == state::committed) return;
    if (!matches || found->state != state::prepared) {
      throw cannot_commit(
          id, fmt::format("the database has {} in state {}", found->id.name(), name(found->state)));
    }

    if (found->kind == record::kind::hooks) {
      hook = found;
      return;
    }

    // Change the row before the callback runs. If the callback wrongly commits or rolls back the local
    // transaction, the row then goes with its work. Otherwise each retry could repeat committed work.
    table.update(id, state::committed, {});
    run(Completion::confirm, handle, *found, &table);
  });

  // Accept a missing row below the expiry bound, because it was confirmed before its deletion. A coordinator
  // that was restored from a backup repeats such commits.
  if (is_missing && !store_->is_below_expiry_bound(id)) {
    throw cannot_commit(id, "it has no record in this database");
  }
  if (hook) (void)finish_hook(Completion::confirm, *hook);
}

void Actions::rollback(const preparation& id) {
  std::optional<row> hook;
  do {
    hook.reset();
    store_->transact(id, [&](void* handle, record::rows& table) {
      // Add a tombstone, which blocks a late try. If that succeeds, no try has run that must be undone.
      const bool has_added_tombstone = table.add({id, record::kind::tcc, {}, state::cancelled, {}});
      if (has_added_tombstone) return;

      const auto found = table.find(id);
      // add() fails only if a row exists or the deadline has passed, so without a row no try can start. A row
      // with another nonce means that this branch never existed.
      if (!found || found->id != id || found->state == state::cancelled) return;
      if (found->state == state::committed) throw cannot_roll_back(id);

      if (found->kind == record::kind::hooks) {
        hook = found;
        return;
      }
      table.update(id, state::cancelled, {});  // first, as in commit()
      run(Completion::cancel, handle, *found, &table);
    });
  } while (hook && !finish_hook(Completion::cancel, *hook));
}

}  // namespace vow::sdk
