// Checks periodically that an agent's database is usable.
//
// An agent that accepts commands but cannot execute them is worse than none, because the leader then counts the
// resource as served. A read proves little: a primary that waits for its lost standby still responds to reads, and
// so does a primary that has become a replica. The monitor therefore commits a write in each check, and reports the
// table ID only while those writes succeed.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "agent/serving/agent_tables.h"
#include "database-tools/participant_database.h"
#include "participant-sdk/cpp/core/client_core.h"
#include "participant-sdk/cpp/databases/mysql/binlog_tools.h"
#include "participant-sdk/cpp/support/periodic_task.h"

namespace vow::agent {

// Thread-safe.
class DatabaseMonitor {
 public:
  // The result of the latest check.
  struct Condition {
    std::int64_t table_id = 0;  // 0 while the database is unusable, or has not been checked
    std::string setup_error{};
    std::string write_error{};
    bool is_replica = false;       // its prepared branches are copies, which must not be finished
    std::uint64_t generation = 0;  // grows whenever `table_id` changes

    [[nodiscard]] std::string error() const { return setup_error + write_error; }  // at most one is set
  };

  DatabaseMonitor(sdk::ClientCore& core, std::string resource, const DatabaseUrl& url,
                  const ServingOptions& options, const ServerAccess& server, AgentTables& tables);

  // Starts the checks. The first one begins immediately, and `after_check` follows each.
  void start(std::function<void()> after_check);
  // Waits for the running checks.
  void stop();

  [[nodiscard]] Condition condition() const;
  // Returns the tools that read MySQL's binary log, or nothing unless the latest search for them has succeeded.
  [[nodiscard]] std::optional<wire::BinlogReport> binlog_report() const;
  // Returns the message for a cause that prevents serving.
  [[nodiscard]] std::string describe(const std::string& cause) const;

 private:
  void check_database();
  // Checks the settings and creates the tables. Returns the table ID.
  [[nodiscard]] std::int64_t set_up();
  void set_condition(Condition current);
  void search_binlog_tools();
  void log_finding(const finding& item) const;

  sdk::ClientCore& core_;
  const std::string resource_;
  const DatabaseUrl url_;
  const ServingOptions options_;
  const ServerAccess& server_;
  AgentTables& tables_;

  mutable std::mutex mutex_;  // guards the next two members; never held during a call of the client
  Condition condition_;
  std::optional<mysql::BinlogTools> binlog_tools_;  // absent unless the latest search has succeeded

  // Only the thread of `checks_` uses the next three members.
  bool is_replica_ = false;          // as of the last check that has succeeded
  std::int64_t found_table_id_ = 0;  // 0 until set_up() has succeeded
  std::optional<std::chrono::steady_clock::time_point> failing_since_;

  std::optional<sdk::PeriodicTask> checks_;
  std::optional<sdk::PeriodicTask> binlog_search_;  // separate, so that a slow search never delays a check
};

}  // namespace vow::agent
