// Saga steps. A step in a database takes effect exactly once despite duplicate or late commands (actions.h).

#include "participant-sdk/cpp/support/errors.h"
#include "participant-sdk/cpp/tcc/actions.h"

#include "vow/tx.h"

namespace vow {

refused::~refused() = default;

namespace sdk {
namespace {

using record::state;

// The coordinator's limit on a step's output.
constexpr std::size_t max_output_bytes = std::size_t{64} * 1024;

branch_info make_branch_info(const StepRequest& request) {
  return {.xid = request.id.xid, .action = request.name, .branch = request.id.branch, .input = request.input};
}

void check_compensable(const ActionDefinition& action, const StepRequest& request) {
  if (request.compensable && !action.on_cancel) {
    throw refused("the saga may have to compensate " + request.name + ", which has no compensation");
  }
}

std::string run_step(const ActionDefinition& action, const StepRequest& request, void* handle,
                     const CallbackContext& context) {
  std::string output;
  context.run(action.on_try, handle, make_branch_info(request), output);
  if (output.size() > max_output_bytes) throw output_too_long(request.id, request.name, output.size());
  return output;
}

// Returns the stored output. Throws if the step was refused or compensated, or is in doubt.
std::string stored_output(const std::optional<record::row>& found, const preparation& id) {
  if (found && found->state == state::attempting) throw step_in_doubt(id);
  if (found && found->state == state::committed) return found->payload;
  throw refused(found && !found->payload.empty() ? found->payload : "the step was already compensated");
}

}  // namespace

std::shared_ptr<const ActionDefinition> Actions::find_step(const StepRequest& request) const {
  auto found = find(request.name);
  if (found == nullptr || found->kind != record::kind::step) throw step_unknown(request.id, request.name);
  return found;
}

std::string Actions::execute_step(const StepRequest& request) {
  const auto action = find_step(request);
  if (action->mode == StepMode::in_database) return execute_in_database(*action, request);

  check_compensable(*action, request);
  if (action->mode == StepMode::external) return run_step(*action, request, nullptr, {.resource = resource_});

  std::string output;
  request.transact([&](tx& txn) {
    output = run_step(*action, request, &txn, {.resource = resource_});
    return output;
  });
  return output;
}

std::string Actions::execute_in_database(const ActionDefinition& action, const StepRequest& request) {
  std::string output;
  bool insert_attempted = false;
  bool callback_started = false;
  try {
    check_compensable(action, request);
    store_->transact(request.id, [&](void* handle, record::rows& table) {
      insert_attempted = true;

      // Add the row as `attempting`, and mark it committed only after the callback. If the callback wrongly
      // commits the local transaction, later attempts then see that the step is in doubt.
      const bool is_added = table.add({request.id, record::kind::step, request.name, state::attempting, {}});
      if (!is_added) {
        output = stored_output(table.find(request.id), request.id);
        return;
      }

      callback_started = true;
      output = run_step(action, request, handle, {.resource = resource_, .rows = &table});
      table.update(request.id, state::committed, output);
    });
    return output;
  } catch (const error& cause) {
    // Take a retryable error before the callback for a lock timeout: another attempt holds the row.
    if (insert_attempted && !callback_started && cause.retryable()) throw StepAlreadyRunning();
    throw;
  } catch (const refused& cause) {
    if (!request.may_refuse) throw;

    // Record the refusal in a new transaction, or another attempt could still take effect. If an earlier
    // attempt has left a row, its result applies instead. Return or throw that result only after the commit:
    // the standbys may still lack the row, and the commit waits for them, because find() has updated it.
    std::optional<record::row> earlier;
    store_->transact(request.id, [&](void*, record::rows& table) {
      const bool is_added =
          table.add({request.id, record::kind::step, request.name, state::cancelled, cause.what()});
      if (!is_added) earlier = table.find(request.id);
    });
    if (!earlier) throw;
    return stored_output(earlier, request.id);
  }
}

void Actions::compensate_step(const StepRequest& request) {
  const auto action = find_step(request);
  std::string step_output = request.output.value_or("");

  if (action->mode == StepMode::as_transaction) {
    // Without an output, no transaction has executed the step, and the coordinator will not commit one.
    if (!request.output) return;
    if (!action->on_cancel) throw missing_compensation(request.id, request.name);
    request.transact([&](tx& txn) {
      std::string output = step_output;
      const CallbackContext context{.resource = resource_};
      context.run(action->on_cancel, &txn, make_branch_info(request), output);
      return std::string();
    });
  } else if (action->mode == StepMode::external) {
    if (!action->on_cancel && !request.output) return;  // execute_step() refused the step
    if (!action->on_cancel) throw missing_compensation(request.id, request.name);
    const CallbackContext context{.resource = resource_};
    context.run(action->on_cancel, nullptr, make_branch_info(request), step_output);
  } else {
    compensate_in_database(*action, request, step_output);
  }
}

void Actions::compensate_in_database(const ActionDefinition& action, const StepRequest& request,
                                     const std::string& step_output) {
  store_->transact(request.id, [&](void* handle, record::rows& table) {
    // A step without a row has not run, and the new row blocks it. A manually completed step counts as run.
    const bool is_new = table.add({request.id, record::kind::step, request.name,
                                   request.manual ? state::committed : state::cancelled,
                                   request.manual ? step_output : std::string()});
    if (is_new && !request.manual) {
      // If the coordinator has an output, the step has run and its row is lost. Throw, which rolls back the
      // new row. Otherwise the retry would find that row, and succeed without compensating.
      if (request.output) throw step_row_lost(request.id, request.name);
      return;
    }

    const auto found = table.find(request.id);
    const bool is_attempting = found && found->state == state::attempting;
    const bool is_committed = found && found->state == state::committed;
    // A step in doubt is compensated only after an operator has completed it manually.
    if (is_attempting && !request.manual) throw step_in_doubt(request.id);
    if (!is_attempting && !is_committed) return;
    if (!action.on_cancel) throw missing_compensation(request.id, request.name);

    const CallbackContext context{.resource = resource_, .rows = &table};
    std::string output = is_attempting ? step_output : found->payload;
    table.update(request.id, state::cancelled, {});  // first, as in Actions::commit()
    context.run(action.on_cancel, handle, make_branch_info(request), output);
  });
}

}  // namespace sdk
}  // namespace vow
