// TCC actions, hooks and saga steps. A barrier row records each branch's state, which makes duplicate and
// reordered calls safe. A * marks work done in one local transaction.
//
//    operation   existing row          effect
//    try         none                  inserts `prepared`, runs the callback *
//                any                   rejects a duplicate, or a try after its cancel
//    prepare     none                  inserts `attempting`, runs the hook, sets `prepared`
//                cancelled meanwhile   rejects; the rollback hook runs
//    commit      prepared              runs the callback, sets `committed` * (TCC)
//                committed             none
//    rollback    none                  inserts `cancelled`, which blocks a late try
//                attempting, prepared  runs the callback, sets `cancelled` * (TCC)
//                cancelled             none
//    saga step   none                  inserts `attempting`, runs the callback, sets `committed` *
//                attempting            fails for an operator to resolve: the callback ended the transaction
//                committed             returns the stored output
//                cancelled             refuses the step
//    compensate  none                  inserts `cancelled`, which blocks a late step
//                lost                  fails: there is no row, but the coordinator has the step's output
//                committed             runs the callback, sets `cancelled` *
//                cancelled             none
//
// Hooks may be slow or use the same database, so they run between the transaction that reads the row and the
// one that updates it. Two invocations of a hook may therefore overlap.
//
// A rollback tries to insert `cancelled` before it reads. Otherwise two rollbacks could both find no row and
// then deadlock on the insert.
#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "vow/action.h"
#include "vow/branch.h"
#include "vow/record.h"

namespace vow::sdk {

// The execution mode of a saga step.
enum class StepMode : std::uint8_t {
  in_database,     // in one local transaction with its barrier row
  external,        // without deduplication
  as_transaction,  // deduplicated by the coordinator
};

struct ActionDefinition {
  // `handle` is the adapter's handle, a vow::tx for a transactional step, or null for hooks and external
  // steps.
  using Function = std::function<void(void* handle, const branch_info&, std::string& payload)>;
  std::string name;
  record::kind kind = record::kind::tcc;
  StepMode mode = StepMode::in_database;
  Function on_try;      // also the prepare hook
  Function on_confirm;  // also the commit hook; empty for a saga step
  Function on_cancel;   // also the rollback hook; optional for a saga step
};

// The coordinator's request to execute or compensate a saga step.
struct StepRequest {
  preparation id;  // has a constant nonce
  std::string name;
  std::string input;
  bool may_refuse = false;
  bool compensable = false;
  // For compensation only:
  bool manual = false;                  // an operator completed the step manually
  std::optional<std::string> output{};  // nullopt if the coordinator does not know whether the step ran
  // Runs a transaction that commits only if the saga still needs this command. `work` returns the step's
  // output.
  std::function<void(const std::function<std::string(tx&)>& work)> transact{};
};

// Thrown if another thread or process is running the same step and will report its result.
struct StepAlreadyRunning {};

class Transaction;

// The role of a callback, as far as it matters to messages.
enum class CallbackPhase : std::uint8_t {
  try_action,  // a cancel may follow
  confirm,     // other branches may not have committed yet
  other,
};

// The context of a running callback, for row operations and messages (client/).
struct CallbackContext {
  const std::string& resource;
  record::rows* rows = nullptr;  // null if the callback has no local transaction
  CallbackPhase phase = CallbackPhase::other;
  Transaction* txn = nullptr;            // set only in a try; the others may run in another process
  mutable std::exception_ptr failure{};  // the first error that must fail the callback, even if it is caught

  // Runs the callback in this context. Throws `failure` if the callback has caught it and returned.
  void run(const ActionDefinition::Function& callback, void* handle, branch_info info,
           std::string& payload) const;
};

// The actions of one resource. Thread-safe.
class Actions {
 public:
  // `store` is null if the resource has no barrier table.
  explicit Actions(record::store* store, std::string resource = {})
      : store_(store), resource_(std::move(resource)) {}

  // Registers an action. Throws misuse if its name is invalid or taken, or a callback is missing.
  [[nodiscard]] std::shared_ptr<const ActionDefinition> add(ActionDefinition definition);

  // Returns null if no action has this name.
  [[nodiscard]] std::shared_ptr<const ActionDefinition> find(const std::string& name) const;
  // Creates a branch (see branch.h) and, for TCC, runs the try callback. The branch may be destroyed
  // unfinished.
  [[nodiscard]] std::unique_ptr<branch> begin(const std::shared_ptr<const ActionDefinition>& definition,
                                              const preparation& id, std::string_view payload,
                                              Transaction* txn = nullptr);
  void prepare(const ActionDefinition& definition, const preparation& id, std::string payload);
  void commit(const preparation& id);
  void rollback(const preparation& id);

  // Saga steps are implemented in saga_steps.cc.
  // Returns the step's output. Throws StepAlreadyRunning, or vow::refused if and only if the step has had no
  // effect and never will.
  [[nodiscard]] std::string execute_step(const StepRequest& request);
  void compensate_step(const StepRequest& request);

 private:
  [[nodiscard]] std::string execute_in_database(const ActionDefinition& action, const StepRequest& request);
  void compensate_in_database(const ActionDefinition& action, const StepRequest& request,
                              const std::string& step_output);
  void run_try(const ActionDefinition& definition, const preparation& id, std::string payload,
               Transaction* txn);
  void try_rollback(const preparation& id) noexcept;
  [[nodiscard]] std::shared_ptr<const ActionDefinition> find_step(const StepRequest& request) const;
  enum class Completion : std::uint8_t { confirm, cancel };
  void run(Completion completion, void* handle, const record::row& found,
           record::rows* table = nullptr) const;
  // Runs the commit or rollback hook. Returns false if the row changed meanwhile and the hook must run again.
  [[nodiscard]] bool finish_hook(Completion completion, const record::row& found);

  record::store* const store_;
  const std::string resource_;
  mutable std::mutex mutex_;  // guards the members below
  std::map<std::string, std::shared_ptr<const ActionDefinition>> definitions_;
};

}  // namespace vow::sdk
