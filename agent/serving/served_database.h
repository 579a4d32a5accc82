// A database whose resource an agent serves: phase two, scans and expiry (docs/operate/agent.md).
//
//                 settings and tables are in order          a cluster accepts a scan
//     unusable ─────────────────────────────────▶ usable ────────────────────────────▶ served
//        ▲                                         │  ▲                                 │  │
//        │                                         │  └── wrong_database, or no grant ──┘  │
//        └─────────────────────────────────────────┴───────────────────────────────────────┘
//                       writes have failed for 5 s, the table ID has changed, or it is a replica
//
// In the wrong database, a prepared branch is missing, and so looks as if it had been rolled back. An agent with a
// wrong URL would confirm such rollbacks, while the real branches kept their locks unnoticed. Two rules prevent that.
// Both use the table ID, a random number in Vow's tables that identifies a database.
//
// First, each scan of the prepared branches carries that ID. The leader compares it with the one that it knows for the
// resource, and the agent announces the resource only to the clusters that have accepted it (scans.cc). But a leader
// that knows no ID yet accepts any. So second, the agent confirms a command for a missing branch only if it finds the
// branch's marker, or if the leader states that the resource's services have the same ID (finish_branch.cc).
//
// Even an unusable database has its orphaned branches finished, unless it is a replica. Each database has its
// own threads and connections, so its failure delays no other.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "agent/serving/agent_tables.h"
#include "agent/serving/database_monitor.h"
#include "participant-sdk/cpp/branch/resource_role.h"

#include "vow/client.h"

namespace vow::agent {

struct ServingStatus {
  std::string error{};          // why the resource is not served in every cluster; otherwise empty
  std::uint64_t commits = 0;    // completed commands, including repetitions
  std::uint64_t rollbacks = 0;  // the same
  std::uint64_t failures = 0;   // failed commands
};

// Returns a client whose sessions are those of an agent.
[[nodiscard]] client make_agent_client(const client_options& options);

// Thread-safe. It must be destroyed before its client.
class ServedDatabase final : public sdk::ResourceRole {
 public:
  // Starts to serve a resource in PostgreSQL, MySQL or MariaDB, and does not wait for the database. `owner` must be
  // from make_agent_client().
  ServedDatabase(client& owner, std::string resource_name, const DatabaseUrl& url,
                 const ServingOptions& options);
  ~ServedDatabase() override;

  [[nodiscard]] ServingStatus status() const;

  [[nodiscard]] bool is_served_in(std::uint32_t cluster_id) const override;
  [[nodiscard]] bool try_execute(const wire::Command& command, wire::Report& report) override;

 private:
  // A cluster's response to a scan. It counts only until the table ID changes.
  struct Verdict {
    std::uint64_t generation = 0;  // of the database's condition
    std::string rejection;         // empty if the cluster has accepted the database
  };

  // These are defined in finish_branch.cc.
  void finish_branch(const preparation& id, bool commits);
  void finish_missing_branch(const preparation& id, bool commits);
  // Returns whether the resource's participants have confirmed this table ID. Throws if the leader rejects it.
  [[nodiscard]] bool is_confirmed_by_leader(const preparation& id, std::int64_t table_id);

  // These are defined in scans.cc.
  [[nodiscard]] bool try_scan(const ScanSteps& steps, Identity& identity) override;
  void identify(Identity& identity) override;
  void describe(wire::ReconcileRequest& request, std::uint32_t cluster_id, bool is_scan) override;
  void on_scan(std::uint32_t cluster_id, std::int64_t table_id,
               const rpc::CallResult<wire::ReconcileResponse>& response) override;
  void register_in(std::uint32_t cluster_id, std::int64_t table_id);

  // An agent exists for the branches of dead processes, so it returns for each one that it could finish.
  [[nodiscard]] bool awaits_young_branch(bool is_foreign_row, bool /*is_starting*/) const override {
    return !is_foreign_row;
  }
  [[nodiscard]] bool owns_database() const override { return false; }
  [[nodiscard]] bool expires_step_rows() const override { return true; }

  // Returns nothing if the cluster has not responded to a scan with the current table ID.
  [[nodiscard]] std::optional<std::string> rejection_in(std::uint32_t cluster_id) const;
  // Serves the resource in a cluster if `cause` is empty, and otherwise withdraws it.
  void set_rejection(std::uint32_t cluster_id, std::int64_t table_id, const std::string& cause);
  void withdraw_where_denied();

  const std::shared_ptr<sdk::ClientCore> core_;
  const std::string name_;
  const std::string url_;  // without the password
  const bool is_development_;
  const ServerAccess server_;
  AgentTables tables_{dynamic_cast<sql::Store&>(*server_.adapter->records()), name_};
  DatabaseMonitor monitor_;
  sdk::Actions no_actions_{nullptr};
  const std::atomic<bool> has_actions_{false};

  struct {
    std::atomic<std::uint64_t> commits{0};
    std::atomic<std::uint64_t> rollbacks{0};
    std::atomic<std::uint64_t> failures{0};
  } counters_;

  mutable std::mutex mutex_;  // guards the next two members; never held during a call of the client
  std::map<std::uint32_t, Verdict> verdicts_;      // by cluster ID
  std::set<std::uint32_t> clusters_with_commits_;  // as of the latest scan
};

}  // namespace vow::agent
