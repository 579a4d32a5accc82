// Admits the application's threads to a transaction until it commits or rolls back.
//
// A body may share its transaction with other threads, and may return while one of them is still enlisting a
// database. A commit would then include only a part of that thread's work, and a rollback would destroy a branch
// that the thread is using. So each function that may block registers as an Operation. The first step of a commit,
// a vote or a rollback is close(). It rejects further work, prevents the commit if an operation is running, and
// waits for that operation. Afterwards one thread owns the whole transaction.
#pragma once

#include <condition_variable>
#include <exception>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "participant-sdk/cpp/transaction/parts/transaction_context.h"

namespace vow::sdk {

// Thread-safe. Its mutex also guards the other parts until it is closed, and is never held during a wait or a
// callback.
class Gate {
 public:
  using Lock = std::unique_lock<std::mutex>;

  // The scope of a function that may block, and therefore does not hold the mutex. The operations of different
  // threads on one subject, such as a resource, run in turn.
  class Operation {
   public:
    // Waits for this thread's turn. Throws if the transaction is closed.
    Operation(Gate& owner, std::string subject_name);
    ~Operation();
    Operation(const Operation&) = delete;
    Operation& operator=(const Operation&) = delete;

    const std::string subject;
    const std::thread::id thread = std::this_thread::get_id();

   private:
    Gate& owner_;
  };

  explicit Gate(const TransactionContext& context) : context_(context) {}

  [[nodiscard]] Lock lock() const { return Lock(mutex_); }
  // Same as lock(), but throws if the gate is closed, with `subject` in the message.
  [[nodiscard]] Lock lock_open(std::string_view subject) const;
  [[nodiscard]] bool is_closed(const Lock&) const { return is_closed_; }
  // Rejects further work, and waits for the operations of other threads. Any such operation prevents the commit.
  void close() { close(lock()); }
  void close(Lock lock);

  // Marks the transaction as rollback-only. The commit throws the first cause.
  void set_rollback_only(std::exception_ptr cause) { set_rollback_only(lock(), std::move(cause)); }
  void set_rollback_only(const Lock&, std::exception_ptr cause);
  // Records the application's exception from a TCC try. It prevents the commit too, but a called service can still
  // respond with an expected error, because the try has left no work.
  void set_try_failure(std::exception_ptr cause);
  // Returns the cause that makes the transaction rollback-only, or null.
  [[nodiscard]] std::exception_ptr rollback_cause() const;
  // Returns whether a commit could succeed if the gate were closed now.
  [[nodiscard]] bool may_commit(const Lock&) const {
    return !failure_ && !try_failure_ && operations_.empty();
  }
  // Throws the cause that prevents the commit, if any.
  void throw_if_failed() const;

 private:
  const TransactionContext& context_;

  mutable std::mutex mutex_;  // guards the members below
  bool is_closed_ = false;
  std::exception_ptr failure_;  // set if the transaction is rollback-only
  std::exception_ptr try_failure_;
  std::vector<const Operation*> operations_;  // running or waiting, in order of arrival
  std::condition_variable operation_ended_;
};

}  // namespace vow::sdk
