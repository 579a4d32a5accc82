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
enum class Runs : std::uint8_t {
  in_database,     // in one local transaction with its barrier row
  outside,         // without deduplication
  as_transaction,  // deduplicated by the coordinator
};

struct known_action {
  // `handle` is the adapter's handle, a vow::tx for a transactional step, or null for hooks and external
  // steps.
  using function = std::function<void(void* handle, const branch_info&, std::string& bytes)>;
  std::string name;
  record::kind kind = record::kind::tcc;
  Runs runs = Runs::in_database;
  function attempt;  // or prepare
  function confirm;  // or commit; empty for a saga step
  function cancel;   // or rollback; optional for a saga step
};

// The coordinator's request to execute or compensate a saga step.
struct WantedStep {
  preparation as;  // has a constant nonce
  std::string name;
  std::string input;
  bool may_refuse = false;
  bool may_be_undone = false;
  // For compensation only:
  bool by_hand = false;  // an operator completed the step manually
  std::optional<std::string> output{};  // nullopt if the coordinator does not know whether the step ran
  // Runs a transaction that commits only if the saga still needs this command. `work` returns the step's
  // output.
  std::function<void(const std::function<std::string(tx&)>& work)> transact{};
};

// Thrown if another thread or process is running the same step and will report its result.
struct StepAtWorkElsewhere {};

class transaction;

// The context of a running callback, for row operations (row_locks.cc).
struct Step {
  record::rows& rows;
  transaction* of;  // null in confirm and cancel, which may run in another process
  const std::string& resource;
};

// The actions of one resource. Thread-safe.
class Actions {
 public:
  // `store` is null if the resource has no barrier table.
  explicit Actions(record::book* in, std::string resource = {}) : book_(in), resource_(std::move(resource)) {}

  // Registers an action. Throws misuse if its name is invalid or taken, or a callback is missing.
  [[nodiscard]] std::shared_ptr<const known_action> add(known_action one);

  // Returns null if no action has this name.
  [[nodiscard]] std::shared_ptr<const known_action> known(const std::string& name) const;
  // Creates a branch (see branch.h) and, for TCC, runs the try callback. The branch may be destroyed
  // unfinished.
  [[nodiscard]] std::unique_ptr<branch> begin(const std::shared_ptr<const known_action>& what,
                                              const preparation& as, std::string_view bytes,
                                              transaction* of = nullptr);
  void prepare(const known_action& what, const preparation& as, std::string bytes);
  void commit(const preparation& as);
  void rollback(const preparation& as);

  // Saga steps are implemented in saga_steps.cc.
  // Returns the step's output. Throws StepAlreadyRunning, or vow::refused if and only if the step has had no
  // effect and never will.
  [[nodiscard]] std::string do_step(const WantedStep& what);
  void undo_step(const WantedStep& what);

 private:
  [[nodiscard]] std::string do_in_database(const known_action& action, const WantedStep& what);
  void attempt(const known_action& what, const preparation& as, std::string bytes, transaction* of);
  void undo_now_or_later(const preparation& as) noexcept;
  [[nodiscard]] std::shared_ptr<const known_action> step_named(const WantedStep& what) const;
  enum class End : std::uint8_t { confirm, cancel };
  void run(End end, void* handle, const record::row& found, record::rows* table = nullptr) const;
  // Runs the commit or rollback hook. Returns false if the row changed meanwhile and the hook must run again.
  [[nodiscard]] bool end_hook(End end, const record::row& found);

  record::book* const book_;
  const std::string resource_;
  mutable std::mutex mutex_;  // guards the members below
  std::map<std::string, std::shared_ptr<const known_action>> known_;
};

}  // namespace vow::sdk
