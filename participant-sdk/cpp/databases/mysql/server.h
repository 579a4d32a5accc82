// Implementation of vow::database for MariaDB and MySQL, including the connection pool.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/mysql/branch_ages.h"
#include "participant-sdk/cpp/databases/mysql/branch_table.h"
#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/mysql/session.h"
#include "participant-sdk/cpp/databases/sql/connections.h"

#include "vow/database.h"
#include "vow/mysql/options.h"

namespace vow::mysql {

// Thread-safe.
class Server final : public database {
 public:
  using Lease = sql::Pool<Session>::Lease;

  Server(sql::connect_function connect, options opts);

  void attach(const std::string& resource, const std::function<void()>& on_failover) override {
    records_.set_resource(resource);
    connections_.check_new_sessions([this](Session& conn) {
      records_.check_connection([&](const std::string& sql) {
        sql::query_result result = conn.run(sql);
        conn.run("ROLLBACK");  // A session for work has no autocommit.
        return result;
      });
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
  // Lists the branches of the whole server, because XA RECOVER does not report the database.
  [[nodiscard]] std::vector<prepared_branch> list_prepared() override;
  // Holds the lock on a control connection, so that it is released if the process dies.
  bool try_run_exclusive(const std::function<void()>& task) override;
  [[nodiscard]] RecordStore* records() override { return &records_; }
  [[nodiscard]] std::string create_table_for(row_request::kind operation) override;
  [[nodiscard]] std::vector<std::int64_t> blocked_sessions(const std::vector<std::int64_t>& sessions,
                                                           std::chrono::milliseconds min_wait) override;
  [[nodiscard]] bool is_blocked_by(std::int64_t session, const preparation& waiter,
                                   const std::vector<std::int64_t>& prepared_sessions) override;
  void interrupt(std::int64_t session) override;
  [[nodiscard]] std::vector<finding> diagnose() override;

  // The remaining methods are internal to the adapter.

  [[nodiscard]] const options& config() const { return options_; }
  [[nodiscard]] sql::Connections<Session>& connections() { return connections_; }
  // Commits or rolls back a prepared branch of this resource. If it is missing, throws unless its marker
  // shows the requested outcome.
  void finish(const preparation& id, bool is_commit);
  // Calls `use`, possibly twice, with a control session, and converts a sql::failure to vow::error.
  void with_session(const std::string& operation, const std::function<void(Session& conn)>& use);
  // Returns a session to the pool. Its transaction must have ended normally.
  void recycle(Lease conn) const;

 private:
  [[nodiscard]] bool finish_on_mariadb(Session& conn, const preparation& id, bool is_commit);

  const options options_;
  sql::Connections<Session> connections_;
  RecordStore records_{*this, options_.retention};
  BranchAges ages_;
  BranchAges released_;  // when the lock of each branch was first seen free; see phase_two.cc
};

// Executes a row request; defined in rows.cc. Throws sql::failure.
[[nodiscard]] bool execute_row_request(Session& conn, const std::string& version_column,
                                       const row_request& request);

// Checks a row's version, and locks the row so that a prepared branch keeps the lock through a restart or
// failover.
[[nodiscard]] bool pin_version(Session& conn, const std::string& version_column, const row_request& request);

}  // namespace vow::mysql
