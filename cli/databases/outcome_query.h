// Queries transaction outcomes without affecting them.
//
// Queries go to the leader, because only the leader knows the transactions of its own term. Any member can
// name the leader.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/errors/error.h"
#include "common/base/endpoint.h"
#include "common/rpc/credentials.h"
#include "thrift/gen/client/client_types.h"

#include "vow/branch.h"

namespace vow::cli {

enum class Outcome : std::uint8_t {
  committed,
  rolled_back,
  open,           // not decided yet
  wrong_cluster,  // the xid belongs to another cluster
  // The transaction committed, but its decision was compacted, so it is unknown whether this preparation was
  // part of it. All preparations that were part of it had confirmed by then.
  transaction_committed,
  history_lost,  // unknown until an admin forces an outcome
  unknown,       // no longer retained
  undetermined,  // no leader responded in time
};
[[nodiscard]] const char* name(Outcome outcome);
[[nodiscard]] Outcome to_outcome(const wire::TransactionResponse& response);

class OutcomeQuerier {
 public:
  // Finds the leader. Throws CommandFailed if none is found within `timeout`, or if access is denied.
  explicit OutcomeQuerier(std::vector<Endpoint> endpoints, rpc::Credentials credentials,
                          std::chrono::milliseconds timeout = std::chrono::seconds(5));

  // Returns the cluster ID, which is part of the cluster's xids.
  [[nodiscard]] std::uint32_t cluster_id() const { return cluster_id_; }
  // Returns the outcomes of these preparations, in order. The nonce 0 stands for the whole transaction.
  // Throws CommandFailed if the leader is unavailable for longer than the timeout.
  [[nodiscard]] std::vector<Outcome> outcomes(const std::vector<preparation>& preparations);

 private:
  void find_leader(std::chrono::steady_clock::time_point deadline);
  // Returns true and sets `leader_` if the node at the endpoint is the leader, or names a reachable one.
  [[nodiscard]] bool find_leader_through(const Endpoint& endpoint);
  // Returns a node's view of the cluster, or sets `last_error_`.
  [[nodiscard]] std::optional<wire::ClusterInfo> show_cluster(const Endpoint& endpoint);
  [[nodiscard]] std::vector<Outcome> query_batch(const std::vector<preparation>& batch);
  [[nodiscard]] CommandFailed unavailable_error() const;

  const std::vector<Endpoint> endpoints_;
  const rpc::Credentials credentials_;
  const std::chrono::milliseconds timeout_;
  Endpoint leader_;
  std::uint32_t cluster_id_ = 0;
  std::string last_error_;
};

}  // namespace vow::cli
