// Fixture with a real server and a private database that contains a table of accounts.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/mysql/names.h"
#include "participant-sdk/cpp/databases/mysql/server.h"
#include "tests/sdk/support/error_text.h"
#include "tests/support/eventually.h"
#include "tests/support/mysql_server.h"
#include "tests/support/new_xid.h"

#include "vow/mysql.h"

namespace vow::mysql {

using namespace std::chrono_literals;

// The server refreshes innodb_trx only after it has gone unread for 100 ms.
inline constexpr auto view_age = 150ms;

// Returns a preparation with a new nonce, and with a new xid unless `like` provides one.
inline preparation new_preparation(const preparation& like = {}) {
  static thread_local std::mt19937_64 random(std::random_device{}());
  txn::Xid xid = new_xid(/*cluster_id=*/1);
  xid.begin_ms = 1'700'000'000'000;
  return {like.xid.empty() ? to_string(xid) : like.xid, like.branch.empty() ? "payments" : like.branch,
          random() % ((std::uint64_t{1} << 40) - 1) + 1};
}

// Returns the application's handle.
inline MYSQL* db(branch& source) { return static_cast<MYSQL*>(source.handle()); }
inline MYSQL* db(const Session& source) { return static_cast<MYSQL*>(source.driver().begin_work()); }

inline MYSQL* db(const Server::Lease& source) { return db(*source); }
// Returns the server's error code, or 0 on success.
inline unsigned try_run(MYSQL* conn, const std::string& sql) {
  try {
    (void)connection::execute(conn, sql);
    return 0;
  } catch (const sql::failure& cause) {
    return cause.info().code;
  }
}

inline std::unique_ptr<branch> begin(Server& owner, const preparation& xa_id,
                                     sql::Instant deadline = sql::Instant::max()) {
  return owner.begin({.id = xa_id, .deadline = deadline});
}

inline std::unique_ptr<branch> begin(const std::unique_ptr<Server>& owner, const preparation& xa_id,
                                     sql::Instant deadline = sql::Instant::max()) {
  return begin(*owner, xa_id, deadline);
}

// Returns true on MariaDB, where a prepared branch stays attached to its session.
inline bool prepared_stays_attached() { return vow::testing::MysqlServer::is_mariadb(); }

// A test database and the adapter that serves it.
class Database {
 public:
  explicit Database(vow::testing::MysqlServer& server,
                    const options& opts = {.release_timeout = 3s, .ignored_findings = {}})
      : server_(server), name_(server.new_database()), adapter_(open_adapter(opts)) {
    sql("CREATE TABLE accounts (id INT PRIMARY KEY, cents INT NOT NULL) ENGINE=InnoDB");
    sql("INSERT INTO accounts VALUES (1,100),(2,100),(3,100)");
  }

  [[nodiscard]] parameters connection_params() const {
    parameters params;
    params.socket = server_.socket();
    params.user = "root";
    params.database = name_;
    params.statement_timeout = 20s;
    return params;
  }
  // Opens a separate adapter, as another process would.
  [[nodiscard]] std::unique_ptr<mysql::Server> open_adapter(const options& opts) const {
    return std::make_unique<mysql::Server>(adapt(connect_to(connection_params())), opts);
  }
  [[nodiscard]] mysql::Server& adapter() const { return *adapter_; }
  [[nodiscard]] Session connect() const {
    return {adapt(connect_to(connection_params()))(), watchdog_, sql::Role::control, {}};
  }
  [[nodiscard]] std::unique_ptr<branch> reader(const preparation& xa_id) const {
    return adapter_->begin({.id = xa_id, .deadline = sql::Instant::max(), .mode = access_mode::read_only});
  }
  // Runs a statement on a new connection.
  rows sql(const std::string& statement) const { return run(db(connect()), statement); }
  [[nodiscard]] std::string cents(int id) const {
    return sql("SELECT cents FROM accounts WHERE id = " + std::to_string(id)).at(0).at(0);
  }
  [[nodiscard]] std::vector<preparation> prepared() const {
    Session conn = connect();
    return list_prepared_branches(conn);
  }

  [[nodiscard]] std::unique_ptr<branch> work(const preparation& xa_id) const {
    return begin(*adapter_, xa_id);
  }
  // Returns a branch that has debited 1 cent from the account.
  [[nodiscard]] std::unique_ptr<branch> begin_payment(const preparation& xa_id, int id = 1) const {
    auto branch = work(xa_id);
    run(db(*branch), "UPDATE accounts SET cents = cents - 1 WHERE id = " + std::to_string(id));
    return branch;
  }
  [[nodiscard]] std::unique_ptr<branch> prepared_payment(const preparation& xa_id, int id = 1) const {
    auto branch = begin_payment(xa_id, id);
    EXPECT_EQ(branch->prepare(), prepare_result::prepared);
    return branch;
  }

 private:
  vow::testing::MysqlServer& server_;
  const std::string name_;
  mutable sql::Watchdog watchdog_;
  const std::unique_ptr<mysql::Server> adapter_;
};

// Returns the server shared by all tests that do not stop it.
inline vow::testing::MysqlServer& shared_server() {
  static vow::testing::MysqlServer server;
  return server;
}

class OnSharedServer : public ::testing::Test {
 protected:
  Database database_{shared_server()};
};

}  // namespace vow::mysql
