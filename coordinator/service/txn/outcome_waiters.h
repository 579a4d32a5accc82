// Who waits for a transaction's outcome, and for how long.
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
    decided,    // any outcome is enough
    committed,  // all branches have finished, if it is committed; a rollback is told at once
    undone,     // all branches have finished, whatever the outcome
  };

  // `wait_until_ms` is by the caller's clock. Without it, the caller waits as long as this leadership lasts.
  void add(const txn::Xid& xid, Until until, std::optional<std::uint64_t> wait_until_ms, AnswerDone done);
  // Answers those for whom this event is enough.
  void settled(const txn::Settled& settled);
  // Answers those who have waited long enough with what `ask` says of their transaction now.
  using Ask = std::function<txn::Answer(const txn::Xid&)>;
  void tick(std::uint64_t now_ms, const Ask& ask);
  // Answers everyone with what `ask` says.
  void end(const Ask& ask);

  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  struct Waiter {
    Until until = Until::decided;
    std::uint64_t until_ms = 0;
    AnswerDone done;
  };
  // Those of one transaction.
  struct Waiting {
    std::vector<Waiter> waiters;
    std::uint64_t look_at = no_step;  // the first step in which somebody's wait ends

    // Keeps its memory.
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
  // The transactions to look at in each step of step_ms. Each is looked at once in a step, however many wait
  // for it. If its look_at names another step, it has been looked at already, or will be in an earlier step.
  std::map<std::uint64_t, std::vector<txn::Xid>> ends_;
};

}  // namespace vow::services
