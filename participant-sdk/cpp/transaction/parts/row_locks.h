// A transaction's row operations, and the conflicts that it passes to the next attempt.
//
// An optimistic update of a hot row could lose against other transactions in every attempt. So a conflict records the
// row, and the next attempt locks it as soon as it enlists the database, before the application reads its version.
#pragma once

#include <string>

#include "participant-sdk/cpp/transaction/parts/lock_waits.h"

#include "vow/row.h"

namespace vow::sdk {

// Thread-safe.
class RowLocks {
 public:
  RowLocks(const TransactionContext& context, Gate& gate, LockWaits& waits)
      : context_(context), gate_(gate), waits_(waits) {}

  // Executes a row operation in a branch. Returns false if the row is missing or has another version.
  [[nodiscard]] bool access(branch& local, const std::string& resource, const row_request& request);
  // Locks the rows of the resource on which earlier attempts had a conflict.
  void lock_conflict_rows(branch& local, const std::string& resource);
  // Records a version conflict for the next attempt and throws conflict.
  [[noreturn]] void throw_conflict(const std::string& resource, const row_request& request);
  // Records that an action's callback accesses the row.
  void note_action_row(const std::string& resource, const row_request& request);

 private:
  const TransactionContext& context_;
  Gate& gate_;
  LockWaits& waits_;
};

}  // namespace vow::sdk
