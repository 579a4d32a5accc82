// Calls that wait for the outcome of a transaction, and their timeouts.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "common/base/slot_map.h"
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

  // Adds a waiter. `deadline_ms` uses the same clock as tick(). Without it, the call waits until leadership
  // ends.
  void add(const txn::Xid& xid, Until until, std::optional<std::uint64_t> deadline_ms, OutcomeCallback done);
  // Completes the waiters that this event satisfies.
  void on_outcome(const txn::OutcomeEvent& event);
  // Completes expired and cancelled waiters with the result of `lookup`.
  using Lookup = std::function<txn::Response(const txn::Xid&)>;
  void tick(std::uint64_t now_ms, const Lookup& lookup);
  // Completes all waiters with the result of `lookup`.
  void shutdown(const Lookup& lookup);

  [[nodiscard]] bool contains(const txn::Xid& xid) const { return waiters_.find(xid) != nullptr; }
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

  SlotMap<txn::Xid, WaiterList> waiters_;
  std::size_t size_ = 0;
};

}  // namespace vow::services
