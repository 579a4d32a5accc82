#include "participant-sdk/cpp/transaction/parts/gate.h"

#include <algorithm>
#include <utility>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

Gate::Operation::Operation(Gate& owner, std::string subject_name)
    : subject(std::move(subject_name)), owner_(owner) {
  std::unique_lock lock = owner_.lock_open(subject);
  owner_.operations_.push_back(this);

  // Compare the threads, because operations nest: a row operation enlists its database.
  const auto has_same_subject = [&](const Operation* other) { return other->subject == subject; };
  owner_.operation_ended_.wait(
      lock, [&] { return (*std::ranges::find_if(owner_.operations_, has_same_subject))->thread == thread; });
}

Gate::Operation::~Operation() {
  // Notify under the lock, because the transaction may be destroyed as soon as close() returns.
  const std::lock_guard lock(owner_.mutex_);
  std::erase(owner_.operations_, this);
  owner_.operation_ended_.notify_all();
}

Gate::Lock Gate::lock_open(std::string_view subject) const {
  std::unique_lock lock(mutex_);
  if (is_closed_) throw transaction_finished(context_.xid, subject);
  return lock;
}

void Gate::close(Lock lock) {
  is_closed_ = true;
  if (operations_.empty()) return;

  // The operation's thread has more work to do, so a commit would include only a part of it.
  if (!failure_) {
    failure_ = std::make_exception_ptr(
        thread_still_running(context_.xid, context_.name, operations_.front()->subject));
  }

  // Wait, so that the rollback includes a branch that is beginning, and has the connections to itself. A forked
  // child has no other threads.
  if (!context_.core.is_owner_process()) return;
  const auto is_own = [](const Operation* running) { return running->thread == std::this_thread::get_id(); };
  operation_ended_.wait(lock, [&] { return std::ranges::all_of(operations_, is_own); });
}

std::exception_ptr Gate::rollback_cause() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

void Gate::set_rollback_only(const Lock&, std::exception_ptr cause) {
  if (!failure_) failure_ = std::move(cause);
}

void Gate::set_try_failure(std::exception_ptr cause) {
  const std::lock_guard lock(mutex_);
  if (!try_failure_) try_failure_ = std::move(cause);
}

void Gate::throw_if_failed() const {
  const std::lock_guard lock(mutex_);
  if (failure_) std::rethrow_exception(failure_);
  if (try_failure_) std::rethrow_exception(try_failure_);
}

}  // namespace vow::sdk
