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

#include "coordinator/common/types/xid.h"
#include "participant-sdk/databases/mysql/error_mapping.h"
#include "participant-sdk/databases/mysql/names.h"
#include "participant-sdk/databases/mysql/phase_two.h"
#include "participant-sdk/databases/mysql/server.h"
#include "tests/support/eventually.h"
#include "tests/support/mysql_server.h"

#include "vow/mysql.h"

namespace vow::mysql {

using namespace std::chrono_literals;

// The server refreshes innodb_trx only after it has gone unread for 100 ms.
inline constexpr auto view_age = 150ms;

// Returns a preparation with a new nonce, and with a new xid unless `like` provides one.
inline preparation new_preparation(const preparation& like = {}) {
  static std::atomic<std::uint32_t> sequence = 0;
  static thread_local std::mt19937_64 random(std::random_device{}());
  txn::Xid xid;
  xid.cell = 1;
  xid.incarnation = 1;
  xid.term = 1;
  xid.begin_ms = 1'700'000'000'000;
  xid.timeout_s = 60;
  xid.session = 1;
  xid.sequence = ++sequence;
  return {like.xid.empty() ? to_string(xid) : like.xid, like.branch.empty() ? "payments" : like.branch,
          (random() & 0xffffffffff) | 1};
}

// Returns the error that `operation` throws. Fails the test if it does not throw.
inline error error_of(const std::function<void()>& doing) {
  try {
    doing();
  } catch (const error& thrown) {
    return thrown;
  }
  ADD_FAILURE() << "nothing was thrown";
  return error({.code = {}, .what = {}, .hint = {}, .xid = {}});
}

// Returns the application's handle.
inline MYSQL* db(branch& of) { return static_cast<MYSQL*>(of.handle()); }
inline MYSQL* db(const session& of) { return static_cast<MYSQL*>(of.connection().begin_work()); }

inline MYSQL* db(const server::lease& of) { return db(*of); }
// Returns the server's error code, or 0 on success.
inline unsigned try_run(MYSQL* on, const std::string& sql) {
  try {
    (void)connection::answer_to(on, sql);
    return 0;
  } catch (const sql::failure& why) {
    return why.about().number;
  }
}

// Begins a branch with duplicate detection.
inline std::unique_ptr<branch> begin(server& at, const preparation& as,
                                     server::instant deadline = server::instant::max()) {
  return at.begin({.as = as, .deadline = deadline, .may_be_repeated = true});
}

inline std::unique_ptr<branch> begin(const std::unique_ptr<server>& at, const preparation& as,
                                     server::instant deadline = server::instant::max()) {
  return begin(*at, as, deadline);
}

// Returns true on MariaDB, where a prepared branch stays attached to its session.
inline bool sessions_keep_what_is_prepared() { return vow::testing::MysqlServer::is_mariadb(); }

// A test database and the adapter that serves it.
class Database {
 public:
  explicit Database(vow::testing::MysqlServer& server, options with = {.release_wait = 3s, .accept = {}})
      : server_(server), name_(server.new_database()), served_(serve(with)) {
    sql("CREATE TABLE accounts (id INT PRIMARY KEY, cents INT NOT NULL) ENGINE=InnoDB");
    sql("INSERT INTO accounts VALUES (1,100),(2,100),(3,100)");
    if (!sessions_keep_what_is_prepared()) served_->records()->make();  // as mysql::open() does
  }

  [[nodiscard]] parameters where() const {
    parameters here;
    here.socket = server_.socket();
    here.user = "root";
    here.database = name_;
    here.statement_timeout = 20s;
    return here;
  }
  // Opens a separate adapter, as another process would.
  [[nodiscard]] std::unique_ptr<mysql::server> serve(const options& with) const {
    return std::make_unique<mysql::server>(connections(connect_to(where())), with);
  }
  [[nodiscard]] mysql::server& served() const { return *served_; }
  [[nodiscard]] session connect() const { return session(connections(connect_to(where()))()); }
  // Runs a statement on a new connection.
  rows sql(const std::string& statement) const { return run(db(connect()), statement); }
  [[nodiscard]] std::string cents(int id) const {
    return sql("SELECT cents FROM accounts WHERE id = " + std::to_string(id)).at(0).at(0);
  }
  [[nodiscard]] std::vector<preparation> prepared() const {
    session on = connect();
    return prepared_in(on);
  }

  [[nodiscard]] std::unique_ptr<branch> work(const preparation& as) const { return begin(*served_, as); }
  // Returns a branch that has debited 1 cent from the account.
  [[nodiscard]] std::unique_ptr<branch> paid(const preparation& as, int id = 1) const {
    auto branch = work(as);
    run(db(*branch), "UPDATE accounts SET cents = cents - 1 WHERE id = " + std::to_string(id));
    return branch;
  }
  [[nodiscard]] std::unique_ptr<branch> prepared_payment(const preparation& as, int id = 1) const {
    auto branch = paid(as, id);
    EXPECT_EQ(branch->prepare(), ballot::prepared);
    return branch;
  }

 private:
  vow::testing::MysqlServer& server_;
  const std::string name_;
  const std::unique_ptr<mysql::server> served_;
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
