// State that the services of a node share, and that outlives its terms as leader.
#pragma once

#include <cstdint>
#include <optional>

#include "coordinator/node/node.h"
#include "coordinator/service/context/replica.h"
#include "coordinator/service/types/history_sink.h"
#include "coordinator/state/txn/resolve.h"
#include "coordinator/state/txn/term_clock.h"

namespace vow::services {

struct NodeContext {
  NodeContext(const Replica& state, std::size_t recent_max)
      : replica(state), recent_transactions(recent_max) {}

  [[nodiscard]] const machine::Machine& machine() const { return replica.machine(); }
  // Returns the outcome as far as the replicated state alone determines it.
  [[nodiscard]] txn::Answer replicated_outcome(const txn::Xid& xid,
                                               const std::optional<txn::Preparation>& of = {}) const {
    return txn::answer_without_leading(xid, of, machine().decisions(), machine().applied().term);
  }
  // See Coordinator.
  [[nodiscard]] MemberAddresses leader() const;
  [[nodiscard]] Problem not_leading() const;

  const Replica& replica;
  node::Node* node = nullptr;
  History* history = &History::none();
  txn::Moment now;
  RecentTransactions recent_transactions;
  RecentSagas recent_sagas;
  std::uint64_t leaderships = 0;  // number of times this process became the leader
  bool draining = false;          // the node is shutting down and accepts no new sessions or transactions
};

}  // namespace vow::services
