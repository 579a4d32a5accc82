// The interface of a resource that an agent serves in place of its services.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/rpc/client.h"

#include "vow/branch.h"

namespace vow::sdk {

// Thread-safe. An agent has no branches of its own, and so must establish that its database is the resource's.
class AgentResource {
 public:
  // The result of the agent's latest check of its database.
  struct Condition {
    std::int64_t table_id = 0;  // 0 while the database is unusable, or has not been checked
    std::string setup_error{};
    std::string write_error{};
    bool is_replica = false;  // its prepared branches are copies, which must not be finished
  };

  AgentResource() = default;
  AgentResource(const AgentResource&) = delete;
  AgentResource& operator=(const AgentResource&) = delete;
  virtual ~AgentResource() = default;

  [[nodiscard]] virtual Condition condition() const = 0;
  // Returns the tools that read MySQL's binary log, or nothing unless the latest search for them has succeeded.
  [[nodiscard]] virtual std::optional<wire::BinlogReport> binlog_report() const = 0;
  // Returns true if the session with this cluster may announce the resource. Called under the client mutex.
  [[nodiscard]] virtual bool is_served_in(std::uint32_t cluster_id) const = 0;
  // Returns true if a branch of the resource and the cluster has committed in the database within the last hour. Reads tables.
  [[nodiscard]] virtual bool has_commits(std::uint32_t cluster_id) = 0;
  // Handles a cluster's final response to a scan that carried `table_id`. Does not throw.
  virtual void on_scan(std::uint32_t cluster_id, std::int64_t table_id,
                       const rpc::CallResult<wire::ReconcileResponse>& response) = 0;
  // Executes the commit or rollback of a prepared `xa` branch. Throws unless it may be confirmed.
  virtual void finish(const wire::Command& command, const preparation& id) = 0;
};

}  // namespace vow::sdk
