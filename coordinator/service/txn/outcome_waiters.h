// Calls that wait for the outcome of a transaction, and their timeouts.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <vector>

#include "coordinator/common/base/slot_map.h"
#include "coordinator/service/types/requests.h"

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
  // Completes expired waiters with the result of `lookup`.
  using Lookup = std::function<txn::Response(const txn::Xid&)>;
  void tick(std::uint64_t now_ms, const Lookup& lookup);
  // Completes all waiters with the result of `lookup`.
  void shutdown(const Lookup& lookup);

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
    std::uint64_t next_bucket = no_bucket;  // earliest bucket in which a waiter expires

    // Keeps the allocated capacity.
    void clear() {
      waiters.clear();
      next_bucket = no_bucket;
    }
  };
  template <class Predicate>
  [[nodiscard]] std::vector<OutcomeCallback> take(const txn::Xid& xid, Predicate predicate);
  [[nodiscard]] static bool is_satisfied(Until until, const txn::OutcomeEvent& event);
  void schedule(const txn::Xid& xid, WaiterList& list, std::uint64_t expires_ms);
  [[nodiscard]] bool is_due(const txn::Xid& xid, std::uint64_t bucket, std::uint64_t now_ms);

  static constexpr std::uint64_t bucket_ms = 16;
  static constexpr std::uint64_t no_bucket = std::numeric_limits<std::uint64_t>::max();
  SlotMap<txn::Xid, WaiterList> waiters_;
  std::size_t size_ = 0;
  // Transactions to check in each bucket of `bucket_ms`, once per bucket regardless of the number of waiters.
  // An entry is stale if the transaction's `next_bucket` differs.
  std::map<std::uint64_t, std::vector<txn::Xid>> buckets_;
};

}  // namespace vow::services
