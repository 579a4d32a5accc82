// Saga steps. A step in a database takes effect exactly once despite duplicate or late commands (actions.h).
#include <utility>

#include "participant-sdk/support/errors.h"
#include "participant-sdk/tcc/actions.h"

#include "vow/tx.h"

namespace vow {

refused::~refused() = default;

namespace sdk {
namespace {

using record::state;

// The coordinator's limit on a step's output.
constexpr std::size_t output_bytes_max = 64 * 1024;

branch_info info_of(const WantedStep& what, const Step* step = nullptr) {
  return {
      .xid = what.as.xid, .action = what.name, .branch = what.as.branch, .input = what.input, .step = step};
}

void check(const known_action& action, const WantedStep& what) {
  if (what.may_be_undone && !action.cancel)
    throw refused("the saga may have to compensate " + what.name + ", which has no compensation");
}

std::string output_of(const known_action& action, const WantedStep& what, void* handle,
                      const Step* step = nullptr) {
  std::string output;
  action.attempt(handle, info_of(what, step), output);
  if (output.size() > output_bytes_max) throw output_too_long(what.as, what.name, output.size());
  return output;
}

// Returns the stored output. Throws if the step was refused or compensated, or is in doubt.
std::string output_on_record(record::rows& table, const preparation& as) {
  const auto found = table.find(as);
  if (found && found->state == state::attempting) throw step_in_doubt(as);
  if (found && found->state == state::committed) return found->payload;
  throw refused(found && !found->payload.empty() ? found->payload : "the step was already compensated");
}

}  // namespace

std::shared_ptr<const known_action> Actions::step_named(const WantedStep& what) const {
  auto found = known(what.name);
  if (found == nullptr || found->kind != record::kind::step) throw step_unknown(what.as, what.name);
  return found;
}

std::string Actions::do_step(const WantedStep& what) {
  const auto action = step_named(what);
  if (action->runs == Runs::in_database) return do_in_database(*action, what);
  check(*action, what);
  if (action->runs == Runs::outside) return output_of(*action, what, nullptr);
  std::string output;
  what.transact([&](tx& in) { return output = output_of(*action, what, &in); });
  return output;
}

std::string Actions::do_in_database(const known_action& action, const WantedStep& what) {
  std::string output;
  bool has_asked = false;  // the insert was attempted
  bool has_begun = false;
  try {
    check(action, what);
    book_->transact(what.as, [&](void* handle, record::rows& table) {
      has_asked = true;
      // The row stays `attempting` during the callback, which exposes a callback that wrongly commits the
      // local transaction.
      if (!table.add({what.as, record::kind::step, what.name, state::attempting, {}})) {
        output = output_on_record(table, what.as);
        return;
      }
      has_begun = true;
      const Step step{table, nullptr, resource_};
      output = output_of(action, what, handle, &step);
      table.change(what.as, state::committed, output);
    });
    return output;
  } catch (const error& why) {
    // Another attempt of the same step holds the row.
    if (has_asked && !has_begun && why.retryable()) throw StepAtWorkElsewhere();
    throw;
  } catch (const refused& why) {
    if (!what.may_refuse) throw;
    // A refusal must hold for all attempts, so check for an earlier success and block later ones.
    bool is_done = false;
    book_->transact(what.as, [&](void*, record::rows& table) {
      is_done = !table.add({what.as, record::kind::step, what.name, state::cancelled, why.what()});
      if (is_done) output = output_on_record(table, what.as);
    });
    if (!is_done) throw;
  }
  return output;
}

void Actions::undo_step(const WantedStep& what) {
  const auto action = step_named(what);
  std::string given = what.output.value_or("");
  if (action->runs == Runs::as_transaction) {
    // Without an output, no transaction has executed the step, and the coordinator will not commit one.
    if (!what.output) return;
    if (!action->cancel) throw step_without_undo(what.as, what.name);
    return what.transact([&](tx& in) {
      std::string output = given;
      action->cancel(&in, info_of(what), output);
      return std::string();
    });
  }
  if (action->runs == Runs::outside) {
    if (!action->cancel && !what.output) return;  // execute_step() refused the step
    if (!action->cancel) throw step_without_undo(what.as, what.name);
    return action->cancel(nullptr, info_of(what), given);
  }
  book_->transact(what.as, [&](void* handle, record::rows& table) {
    const bool is_new =
        table.add({what.as, record::kind::step, what.name, what.by_hand ? state::committed : state::cancelled,
                   what.by_hand ? given : std::string()});
    if (is_new && !what.by_hand) return;
    const auto found = table.find(what.as);
    // An operator has resolved the in-doubt step.
    const bool is_settled = found && found->state == state::attempting && what.by_hand;
    if (found && found->state == state::attempting && !is_settled) throw step_in_doubt(what.as);
    if (!is_settled && (!found || found->state != state::committed)) return;
    if (!action->cancel) throw step_without_undo(what.as, what.name);
    const Step step{table, nullptr, resource_};
    std::string output = is_settled ? given : found->payload;
    action->cancel(handle, info_of(what, &step), output);
    table.change(what.as, state::cancelled, {});
  });
}

}  // namespace sdk
}  // namespace vow
