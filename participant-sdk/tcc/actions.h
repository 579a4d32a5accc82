// Branches that are recorded as a row. Functions of the program attempt, confirm and cancel them.
//
//   call           row found           does
//   attempt        none                adds `prepared`, runs the function            in one transaction
//                  any                 refuses: this is a repetition, or comes after its cancel
//   prepare        none                adds `attempting`; runs the hook; makes it `prepared`
//                  cancelled meanwhile runs the rollback hook, refuses
//   commit         prepared            runs the function, makes it `committed`       in one transaction (tcc)
//                  committed           nothing
//   rollback       none                adds `cancelled`, so that a late attempt is refused
//                  attempting,prepared runs the function, makes it `cancelled`       in one transaction (tcc)
//                  cancelled           nothing
//
// Functions of hooks run outside of any transaction, between the one that looks and the one that notes the end: they may
// take long, or use the same database. So two of them may run at once.
//
//   saga's step    none                adds `attempting`, runs the function, makes it `committed`   in one transaction
//                  attempting          fails: the function has ended that transaction by itself, and an operator must look
//                  committed           nothing: its output is on record
//                  cancelled           refuses
//   its undoing    none                adds `cancelled`, so that a late attempt is refused
//                  committed           runs the function, makes it `cancelled`       in one transaction
//                  cancelled           nothing
//
// A rollback first tries to add its `cancelled` row. Otherwise, two rollbacks could both look, find nothing,
// and wait for each other's locks.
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

// Where a saga's step works.
enum class Runs : std::uint8_t {
  in_database,     // in one local transaction with its record
  outside,         // nobody keeps a record
  as_transaction,  // the coordinator has it on record
};

struct known_action {
  // `handle` is that of the adapter; none for hooks and what runs outside; a vow::tx for a transaction.
  using function = std::function<void(void* handle, const branch_info&, std::string& bytes)>;
  std::string name;
  record::kind kind = record::kind::tcc;
  Runs runs = Runs::in_database;
  function attempt;  // or prepare
  function confirm;  // or commit; a saga's step has none
  function cancel;   // or rollback; a saga's step may have none
};

// A step of a saga, as the coordinator asks for it.
struct WantedStep {
  preparation as;  // its nonce is always the same
  std::string name;
  std::string input;
  bool may_refuse = false;
  bool may_be_undone = false;
  // To undo it:
  bool by_hand = false;  // an operator has done it
  std::optional<std::string>
      output{};  // what it returned; none: the coordinator does not know whether it was done
  // Runs a transaction that is committed only if it is the one to do the step, or to undo it. `work` returns the step's output.
  std::function<void(const std::function<std::string(tx&)>& work)> transact{};
};

// Another process or thread is at work on the same step. It reports.
struct StepAtWorkElsewhere {};

class transaction;

// A function of an action at work, as row_locks.cc sees it.
struct Step {
  record::rows& rows;
  transaction* of;  // null: it is confirmed or cancelled, whatever became of the transaction's process
  const std::string& resource;
};

// The actions of one resource. Thread-safe.
class Actions {
 public:
  // `in`: null if nothing is to be recorded.
  explicit Actions(record::book* in, std::string resource = {}) : book_(in), resource_(std::move(resource)) {}

  // Throws misuse if the action has no name, or if another one has the same name.
  [[nodiscard]] std::shared_ptr<const known_action> add(known_action one);

  // Null: none of that name was added.
  [[nodiscard]] std::shared_ptr<const known_action> known(const std::string& name) const;
  // Runs the attempt, if it is tcc. The branch is as branch.h says; it may be destroyed without being ended.
  [[nodiscard]] std::unique_ptr<branch> begin(const std::shared_ptr<const known_action>& what,
                                              const preparation& as, std::string_view bytes,
                                              transaction* of = nullptr);
  void prepare(const known_action& what, const preparation& as, std::string bytes);
  void commit(const preparation& as);
  void rollback(const preparation& as);

  // --- sagas' steps (saga_steps.cc)
  // Returns its output. Throws StepAtWorkElsewhere, and vow::refused if, and only if, nothing of the step has happened or ever will.
  [[nodiscard]] std::string do_step(const WantedStep& what);
  void undo_step(const WantedStep& what);

 private:
  [[nodiscard]] std::string do_in_database(const known_action& action, const WantedStep& what);
  void attempt(const known_action& what, const preparation& as, std::string bytes, transaction* of);
  void undo_now_or_later(const preparation& as) noexcept;
  [[nodiscard]] std::shared_ptr<const known_action> step_named(const WantedStep& what) const;
  enum class End : std::uint8_t { confirm, cancel };
  void run(End end, void* handle, const record::row& found, record::rows* table = nullptr) const;
  // Returns false if the branch has gone on meanwhile: its hook has to run again.
  [[nodiscard]] bool end_hook(End end, const record::row& found);

  record::book* const book_;
  const std::string resource_;
  mutable std::mutex mutex_;  // guards what follows
  std::map<std::string, std::shared_ptr<const known_action>> known_;
};

}  // namespace vow::sdk
