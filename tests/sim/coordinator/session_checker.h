// Checks how one node, while it leads, treats the transactions of sessions that have ended:
//
// - The undecided transactions of an expired session are rolled back 1.5 s later, after at most one scan of the table.
// - So are the transactions whose commit waits for its late vote.
// - A session that its client closes before then is not retired, unless the leader forgets its principal.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "coordinator/service/node_coordinator.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

class SessionChecker {
 public:
  explicit SessionChecker(World& world) : world_(world) {}

  void before_close(const services::Leader& leader, txn::SessionNumber session);
  void after_iteration(const services::Leader& leader);
  // Throws Violation.
  void after_tick(const services::Leader& leader);

 private:
  // A node may be paused between the tick in which a session expires and its next iteration. The client's time
  // counts from the first, and the leader's from the second.
  struct Expiry {
    std::uint64_t expired_ms = 0;
    std::optional<std::uint64_t> iterated_ms{};
    std::size_t overdue_ticks = 0;
  };

  // Records the sessions that have opened or expired since the last call.
  void observe(const services::Leader& leader);
  void check_expired(const services::Leader& leader);
  void check_late_votes(const services::Leader& leader) const;
  void check_closed(const services::Leader& leader) const;

  World& world_;
  Term term_;
  // Sessions are identified by their index in that term.
  std::uint32_t last_session_ = 0;
  std::set<std::uint32_t> live_;
  std::map<std::uint32_t, Expiry> expired_;
  bool has_new_expiry_ = false;  // since the last iteration
  std::set<std::uint32_t> closed_in_time_;
};

}  // namespace vow::sim::coordinator
