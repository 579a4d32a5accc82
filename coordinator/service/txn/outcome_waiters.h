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

class Waiters {
 public:
  enum class Until : std::uint8_t {
    decided,    // the outcome is known
    committed,  // all branches of a commit have finished; a rollback is reported immediately
    undone,     // all branches have finished, whatever the outcome
  };

  // Adds a waiter. `deadline_ms` uses the same clock as tick(). Without it, the call waits until leadership
  // ends.
  void add(const txn::Xid& xid, Until until, std::optional<std::uint64_t> wait_until_ms, AnswerDone done);
  // Completes the waiters that this event satisfies.
  void settled(const txn::Settled& settled);
  // Completes expired waiters with the result of `lookup`.
  using Ask = std::function<txn::Answer(const txn::Xid&)>;
  void tick(std::uint64_t now_ms, const Ask& ask);
  // Completes all waiters with the result of `lookup`.
  void end(const Ask& ask);

  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  struct Waiter {
    Until until = Until::decided;
    std::uint64_t until_ms = 0;
    AnswerDone done;
  };
  // The waiters of one transaction.
  struct Waiting {
    std::vector<Waiter> waiters;
    std::uint64_t look_at = no_step;  // earliest bucket in which a waiter expires

    // Keeps the allocated capacity.
    void clear() {
      waiters.clear();
      look_at = no_step;
    }
  };
  template <class Which>
  [[nodiscard]] std::vector<AnswerDone> take(const txn::Xid& xid, Which which);
  [[nodiscard]] static bool is_enough(Until until, const txn::Settled& settled);
  void look_again(const txn::Xid& xid, Waiting& waiting, std::uint64_t until_ms);
  [[nodiscard]] bool ends_in(const txn::Xid& xid, std::uint64_t step, std::uint64_t now_ms);

  static constexpr std::uint64_t step_ms = 16;
  static constexpr std::uint64_t no_step = std::numeric_limits<std::uint64_t>::max();
  SlotMap<txn::Xid, Waiting> waiters_;
  std::size_t size_ = 0;
  // Transactions to check in each bucket of `bucket_ms`, once per bucket regardless of the number of waiters.
  // An entry is stale if the transaction's `next_bucket` differs.
  std::map<std::uint64_t, std::vector<txn::Xid>> ends_;
};

}  // namespace vow::services
