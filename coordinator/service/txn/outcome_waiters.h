// Calls that wait for the outcome of a transaction, and their timeouts.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "common/containers/slot_map.h"
#include "coordinator/service/types/requests.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::services {

class OutcomeWaiters {
 public:
  enum class Until : std::uint8_t {
    decided,    // the outcome is known
    committed,  // all branches of a commit have finished; a rollback is reported immediately
    finished,   // all branches have finished, whatever the outcome
  };

  // Returns the response for a wait that ends before the outcome arrives.
  using Lookup = std::function<txn::Response(const txn::Xid&)>;

  // The waiters of one principal for one transaction, which bounds the work of an outcome. There are several
  // only if a client repeats its request.
  static constexpr std::size_t max_per_transaction = 16;
  // About how many more waits a call of end_overdue() ends than have begun since the previous one.
  static constexpr std::size_t batch_size = 500;

  explicit OutcomeWaiters(Lookup on_timeout) : on_timeout_(std::move(on_timeout)) {}

  // Adds a waiter. `deadline_ms` uses the same clock as tick(). Without it, the call waits until leadership
  // ends. If the caller's principal exceeds max_per_transaction, its oldest waiter times out now.
  void add(const txn::Xid& xid, Until until, std::optional<std::uint64_t> deadline_ms, OutcomeCallback done);
  // Completes the waiters that this event satisfies.
  void on_outcome(const txn::OutcomeEvent& event);
  // Finds the waiters that have expired or are cancelled, unless those of an earlier tick remain.
  void tick(std::uint64_t now_ms);
  // Completes a batch of those waiters. Every loop iteration calls it.
  void end_overdue();
  // Completes all waiters with the result of `lookup`.
  void shutdown(const Lookup& lookup);

  [[nodiscard]] bool contains(const txn::Xid& xid) const { return waiters_.find(xid) != nullptr; }
  [[nodiscard]] bool has_overdue() const { return !overdue_.empty(); }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  struct Waiter {
    Until until = Until::decided;
    std::uint64_t expires_ms = 0;
    OutcomeCallback done;
  };
  // The waiters of one transaction.
  struct WaiterList {
    std::vector<Waiter> waiters;

    // Keeps the allocated capacity.
    void clear() { waiters.clear(); }
  };
  template <class Predicate>
  [[nodiscard]] std::vector<OutcomeCallback> take(const txn::Xid& xid, Predicate predicate);
  [[nodiscard]] static bool is_satisfied(Until until, const txn::OutcomeEvent& event);
  [[nodiscard]] bool is_overdue(const Waiter& waiter) const;

  const Lookup on_timeout_;
  SlotMap<txn::Xid, WaiterList> waiters_;
  std::size_t size_ = 0;
  std::uint64_t tick_ms_ = 0;
  std::deque<txn::Xid> overdue_;  // the transactions for which a tick has found an overdue waiter
  std::size_t added_since_batch_ = 0;
};

}  // namespace vow::services
