// Implementation of vow::database for PostgreSQL: the connection pool and the operations on prepared
// branches, regardless of which process prepared them.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/postgres/branch_table.h"
#include "participant-sdk/cpp/databases/postgres/errors.h"
#include "participant-sdk/cpp/databases/postgres/session.h"
#include "participant-sdk/cpp/databases/sql/connections.h"

#include "vow/database.h"

namespace vow::postgres {

// Thread-safe.
class Server final : public database {
 public:
  using Lease = sql::Pool<Session>::Lease;

  Server(sql::connect_function connect, options opts);

  void attach(const std::string& resource, const std::function<void()>& on_failover) override {
    records_.set_resource(resource);
    connections_.check_new_sessions([this](Session& conn) {
      records_.check_connection(
          [&](const std::string& sql) { return conn.run(records_.search_path_sql() + sql); });
    });
    connections_.follow_primary(on_failover);
  }
  void detach() override { connections_.stop_following(); }
  [[nodiscard]] std::uint32_t phase_two_concurrency() const override { return connections_.max_control(); }
  [[nodiscard]] std::string write_error() override { return connections_.write_error(); }
  [[nodiscard]] std::unique_ptr<branch> begin(const begin_request& request) override;
  void commit_prepared(const preparation& id) override { finish(id, /*is_commit=*/true); }
  void rollback_prepared(const preparation& id) override { finish(id, /*is_commit=*/false); }
  bool finish_listed(const preparation& id, bool is_commit) override;
  // Returns the oldest first. Skips transactions that are not Vow's, and those of other databases, which this
  // connection cannot finish.
  [[nodiscard]] std::vector<prepared_branch> list_prepared() override;
  // Holds the lock in a transaction on a control connection, so that it is released if the process dies.
  bool try_run_exclusive(const std::function<void()>& task) override;
  [[nodiscard]] RecordStore* records() override { return &records_; }
  [[nodiscard]] std::string create_table_for(row_request::kind operation) override;
  [[nodiscard]] std::vector<std::int64_t> blocked_sessions(const std::vector<std::int64_t>& sessions,
                                                           std::chrono::milliseconds min_wait) override;
  [[nodiscard]] bool is_blocked_by(std::int64_t session, const preparation& waiter,
                                   const std::vector<std::int64_t>& prepared_sessions) override;
  void interrupt(std::int64_t session) override;
  [[nodiscard]] std::vector<finding> startup_warnings() const override { return startup_warnings_; }
  [[nodiscard]] std::vector<finding> diagnose() override;

  // The remaining methods are internal to the adapter.

  // Implements open(). Throws if the database is unusable even for work that needs no prepare.
  void set_up();
  // Throws misuse if prepared transactions are disabled, or if this role cannot list them.
  void require_prepared_transactions();
  [[nodiscard]] const options& config() const { return options_; }
  [[nodiscard]] sql::Connections<Session>& connections() { return connections_; }
  // Commits or rolls back a prepared branch of this resource. If it is missing, throws unless its marker
  // shows the requested outcome.
  void finish(const preparation& id, bool is_commit);
  // Calls `use`, possibly twice, with a control session, and converts a sql::failure to vow::error.
  void with_session(const std::string& operation, const std::function<void(Session& conn)>& use);
  [[nodiscard]] sql::query_result read(const std::string& operation, const std::string& query);
  // Begins a branch or a local transaction. The latter has the deadline Instant::max(), so that only Vow's
  // own requests time out.
  void begin_transaction(Lease& conn, const begin_request& request);
  // Executes a row request; defined in rows.cc. Throws sql::failure. After a lock timeout, the message names
  // the lock holder if this role can see it.
  [[nodiscard]] bool execute_row_request(Session& conn, const row_request& request);

 private:
  // Sends the statement once. Returns false if the branch is missing, or if its commit may not be replicated.
  [[nodiscard]] bool send_decision(const preparation& id, bool is_commit);
  // Calls `attempt` until it succeeds or fails permanently, for up to options::in_doubt_timeout.
  void retry_phase_two(const preparation& id, bool is_commit, const std::function<void()>& attempt) const;

  const options options_;
  sql::Connections<Session> connections_;
  std::atomic<bool> can_prepare_{true};  // false from set_up() until the settings are corrected
  std::vector<finding> startup_warnings_;
  RecordStore records_{*this, options_.retention};
};

}  // namespace vow::postgres
