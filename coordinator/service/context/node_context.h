// State that the services of a node share, and that outlives its terms as leader.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "common/base/log_line.h"
#include "coordinator/node/node.h"
#include "coordinator/service/context/expiry_clock.h"
#include "coordinator/service/context/replica.h"
#include "coordinator/service/types/call_budget.h"
#include "coordinator/service/types/history_sink.h"
#include "coordinator/state/txn/resolve.h"
#include "coordinator/state/txn/term_clock.h"

namespace vow::services {

// The observations of the peer transport.
struct PeerHealth {
  std::map<NodeId, std::string> errors{};  // of the members without a connection
  std::set<NodeId> displaced{};            // members at whose address another node responds
  bool is_removed = false;                 // a member has reported that this node was removed
};

struct NodeContext {
  NodeContext(const Replica& state, std::size_t max_recent, std::size_t max_recent_bytes)
      : replica(state),
        recent_transactions(max_recent, max_recent_bytes / 2),
        recent_sagas(max_recent_bytes / 2) {}

  [[nodiscard]] const machine::Machine& machine() const { return replica.machine(); }
  // Returns the outcome as far as the replicated state alone determines it.
  [[nodiscard]] txn::Response replicated_outcome(
      const txn::Xid& xid, const std::optional<txn::Preparation>& preparation = {}) const {
    if (xid.is_registered())
      return registered::to_response(xid, machine().resolve_registered(xid, false), preparation,
                                     machine().decisions());
    return txn::follower_response(xid, preparation, machine().decisions(), machine().applied().term);
  }
  // See Coordinator.
  [[nodiscard]] MemberAddresses leader() const;
  [[nodiscard]] Error not_leader_error() const;

  const Replica& replica;
  node::Node* node = nullptr;
  HistorySink* history = &HistorySink::none();
  std::shared_ptr<CallBudget> call_budget;
  std::size_t state_quota_bytes = 0;
  std::uint64_t max_backup_age_ms = 0;     // 0 if backups are not monitored
  std::atomic<std::size_t> heap_bytes{0};  // measured by another thread; 0 if there is none
  txn::ClockTime now;
  ExpiryClock expiry_clock;
  PeerHealth peers;
  std::vector<wire::ConsoleLink> consoles;  // of other clusters
  LogSink log_membership = [](const LogLine&) {};
  LogSink log_debug;  // null if debug messages are off, so that they are never formatted
  RecentTransactions recent_transactions;
  RecentSagas recent_sagas;
  std::uint64_t terms_led = 0;  // number of times this process became the leader
  bool draining = false;        // the node is shutting down and accepts no new sessions or transactions
};

}  // namespace vow::services
