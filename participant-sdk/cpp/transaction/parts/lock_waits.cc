#include "participant-sdk/cpp/transaction/parts/lock_waits.h"

#include <utility>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {

void LockWaits::join(std::vector<std::string> remote_resources) {
  remote_resources_ = std::move(remote_resources);
  spans_calls_ = true;
}

WaitTracker& LockWaits::add_branch(const Gate::Lock&) {
  ++branches_;
  if (!tracker_)
    tracker_ = std::make_shared<WaitTracker>(context_.xid, context_.start_time_ms, remote_resources_);
  watch_if_distributed();
  return *tracker_;
}

void LockWaits::add_call(const Gate::Lock&) {
  spans_calls_ = true;
  if (tracker_) watch_if_distributed();
}

void LockWaits::watch_if_distributed() {
  if (spans_calls_) tracker_->set_spans_calls();

  const bool is_distributed = spans_calls_ || branches_ > 1;
  if (is_distributed && !std::exchange(is_watched_, true)) context_.core.watch(tracker_);
}

std::vector<std::string> LockWaits::held_resources(const Gate::Lock&) const {
  return tracker_ ? tracker_->held_resources() : remote_resources_;
}

void LockWaits::finish() {
  if (tracker_) (void)tracker_->finish();
}

void LockWaits::throw_if_victim() {
  if (!tracker_ || !context_.core.is_owner_process()) return;
  const std::string winner = tracker_->finish();
  if (winner.empty()) return;

  const std::string blocked_in = tracker_->self_deadlock();
  if (!blocked_in.empty()) throw self_deadlock(context_.xid, blocked_in);

  if (context_.attempts) context_.attempts->deadlock_winner = winner;
  throw deadlock_victim(context_.xid, context_.name, winner);
}

}  // namespace vow::sdk
