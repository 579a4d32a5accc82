/// @file
/// A transaction, as seen by the functions that work in it.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "vow/call.h"
#include "vow/export.h"
#include "vow/lock.h"

namespace vow {

namespace sdk {
class transaction;
}

/// One thread at a time works in a transaction. Only its calls to other services may be made on several threads at once,
/// if all of them are answered before the function returns. Copies are the same transaction.
class VOW_EXPORT tx {
 public:
  /// @private
  explicit tx(std::shared_ptr<sdk::transaction> of) : transaction_(std::move(of)) {}

  /// The transaction's id: 40 characters, the same everywhere and for ever. Whoever has it may ask for the outcome at any
  /// time. So the coordinator decides the transaction from now on, also if one database does all of its work.
  [[nodiscard]] const std::string& xid() const;
  /// The time by which it must be committed. No work begins after that.
  [[nodiscard]] std::chrono::steady_clock::time_point deadline() const;

  /// Work that is done when the commit begins, before anything is prepared. It may still use databases, and throw: then
  /// the transaction is rolled back. Let it refer to the tx, and not copy it: the transaction would keep itself alive.
  void before_prepare(std::function<void()> work);
  /// What this process does once the transaction is committed, or rolled back: drop what a cache holds, wake somebody.
  /// If the process ends before that, or the outcome is unknown, nobody does it; what must happen is for actions
  /// (action.h). It is done on the thread that commits. A called service does it on another one, when all that it has
  /// changed has ended as the coordinator has said, and not at all if it has changed nothing. What is thrown is logged.
  void after_commit(std::function<void()> work);
  /// Same as after_commit(), but for a rollback.
  void after_rollback(std::function<void()> work);

  /// Begins a saga once this transaction is committed, and never otherwise: its list of steps, in JSON (docs/guide/sagas.md).
  /// `input`, also JSON, is what its steps may refer to; empty: what the list has. Only where the transaction was begun. Returns the
  /// saga's id, for client::wait_for_saga().
  std::string then(std::string saga, std::string input = {});

  /// Waits for a named lock, as client::lock(), and returns its token. The lock belongs to the transaction, which commits only
  /// if it has held it all the time; it is released when all branches have ended. Asking again for one that the transaction
  /// holds returns at once. Only where the transaction was begun.
  std::uint64_t lock(std::string_view name, const lock_options& options = lock_options{});

  /// Makes the call for a request to another service. The call has its own place in the transaction, which a
  /// repetition of the request shares.
  [[nodiscard]] vow::call call();

  /// @private
  [[nodiscard]] sdk::transaction& inside() const { return *transaction_; }

 private:
  std::shared_ptr<sdk::transaction> transaction_;
};

}  // namespace vow
