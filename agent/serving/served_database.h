// A database whose resource an agent serves: phase two, scans and expiry (docs/operate/agent.md).
//
//                 settings and tables are in order      a cluster accepts a check and a scan
//     unusable ─────────────────────────────────▶ usable ────────────────────────────▶ served
//        ▲                                         │  ▲                                 │  │
//        │                                         │  └── wrong_database, or no grant ──┘  │
//        └─────────────────────────────────────────┴───────────────────────────────────────┘
//                       writes have failed for 5 s, the table ID has changed, or it is a replica
//
// In the wrong database, a prepared branch is missing, and so looks as if it had been rolled back. An agent with a
// wrong URL would confirm such rollbacks, while the real branches kept their locks unnoticed. Two rules prevent that.
//
// First, the agent checks its database with each cluster every second (positions.cc), and announces the resource only
// to the clusters that have accepted that check and a scan (scans.cc). But a leader that knows no database yet accepts
// any. So second, the agent confirms a command for a missing branch only if it finds the branch's marker, or if the
// leader states that the resource's services have the same table ID (finish_branch.cc).
//
// Even an unusable database has its orphaned branches finished, unless it is a replica. Each database has its
// own threads and connections, so its failure delays no other.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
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

  // The latest check with a cluster. It counts only until the table ID changes.
  struct Check {
    std::uint64_t generation = 0;
    bool is_accepted = false;
  };

  // These are defined in positions.cc.
  // Checks the database with each connected cluster, or only with those that have no verdict yet.
  void check_database(bool only_unchecked);
  void check_database_in(sdk::CoordinatorSession& session, const DatabaseMonitor::Condition& current);
  // Returns whether the cluster has accepted the database, or nothing if it has not checked it.
  [[nodiscard]] std::optional<bool> is_accepted_in(std::uint32_t cluster_id) const;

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

  mutable std::mutex mutex_;  // guards the next three members; never held during a call of the client
  std::map<std::uint32_t, Verdict> verdicts_;      // by cluster ID
  std::map<std::uint32_t, Check> checks_;          // by cluster ID
  std::set<std::uint32_t> clusters_with_commits_;  // as of the latest scan

  std::mutex check_mutex_;                               // held during a check; guards the next member
  std::map<std::uint32_t, wire::DatabaseState> stored_;  // the latest position, by cluster ID
  std::stop_source stop_checks_;
  // Separate from the monitor, so that a slow cluster never delays the withdrawal of a failing database.
  std::optional<sdk::PeriodicTask> periodic_checks_;
};

}  // namespace vow::agent
