// Decides whether a relay's cluster may deliver an outbox.
//
// The relays' lock excludes only those of one cluster. A staging relay with production's URL gets that lock from
// staging, and would send production's messages to staging's sinks and delete them. So an outbox records its cluster
// (outbox/binding.h), and the relays of any other are rejected. A rejected relay reports the conflict to its own
// cluster, and leaves a note in the database, from which the owner's relay reports it too.
//
// An outbox without a record is not necessarily free, because relays of 0.2.0 write none. A relay binds it only if its
// messages and its agents' registrations show no cluster outside the relay's endpoints. If it has had a relay, they
// must also show a cluster among them.
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>

#include "participant-sdk/cpp/core/client_core.h"
#include "relay/outbox/outbox.h"

namespace vow::sdk {

// Not thread-safe.
class OutboxOwnership {
 public:
  OutboxOwnership(ClientCore& core, std::string resource) : core_(core), resource_(std::move(resource)) {}
  // Withdraws the report of a conflict.
  ~OutboxOwnership() { report_conflict({}); }
  OutboxOwnership(const OutboxOwnership&) = delete;
  OutboxOwnership& operator=(const OutboxOwnership&) = delete;

  // Returns the ID of the cluster that grants the relay's lock. Throws if that cluster has never responded.
  [[nodiscard]] std::uint32_t await_cluster_id(const std::stop_token& stop);
  // Returns whether the outbox is bound to the cluster. Throws if it belongs to another one.
  bool check(sql::Outbox& outbox, std::uint32_t cluster_id);
  // Binds an outbox that check() has found unbound. Throws if it may belong to another cluster.
  void bind(sql::Outbox& outbox, std::uint32_t cluster_id);

 private:
  // Throws if a cluster has used the database, but is not among the relay's endpoints. Returns whether any has.
  bool check_traces(sql::Outbox& outbox, const sql::OutboxBinding& binding, std::uint32_t cluster_id);
  [[noreturn]] void reject(sql::Outbox& outbox, const sql::OutboxBinding& binding, std::uint32_t cluster_id,
                           const misuse& cause);
  // Sends the conflict with the scans of this process, if it serves the resource. Returns true if it has changed.
  bool report_conflict(const std::string& conflict);

  ClientCore& core_;
  const std::string resource_;
  std::optional<std::string> conflict_;  // the last one that was reported
};

}  // namespace vow::sdk
