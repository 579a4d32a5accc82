// Tests that sessions are reused without a reset, and that the state left in them cannot affect an outcome.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/databases/mysql/cutting_proxy.h"
#include "tests/sdk/databases/mysql/fixture.h"

namespace vow::mysql {
namespace {

class SessionReuse : public OnSharedServer {
 protected:
  SessionReuse() { adapter_.records()->create_table(); }

  // Returns a preparation whose deadline has not passed.
  static preparation live_preparation() {
    preparation id = new_preparation();
    txn::Xid xid = *txn::parse_xid(id.xid);
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    xid.begin_ms = static_cast<std::uint64_t>(std::chrono::floor<std::chrono::milliseconds>(now).count());
    id.xid = to_string(xid);
    return id;
  }
  static void debit(MYSQL* conn) { run(conn, "UPDATE accounts SET cents = cents - 1 WHERE id = 1"); }
  // Commits a branch that debits an account and then runs `statement`, if any.
  static void pay(Server& owner, const std::string& statement = {}) {
    const auto branch = owner.begin({.id = new_preparation(), .deadline = Server::Instant::max()});
    debit(db(*branch));
    if (!statement.empty()) run(db(*branch), statement);
    EXPECT_EQ(branch->prepare(), prepare_result::prepared);
    branch->commit();
  }
  // Returns the result of `query` in a new branch.
  static rows query_in_branch(Server& owner, const std::string& query) {
    const auto branch = owner.begin({.id = new_preparation(), .deadline = Server::Instant::max()});
    rows result = run(db(*branch), query);
    branch->rollback();
    return result;
  }
  // Commits a local transaction that runs `statement` and then adds a row to vow_branch.
  void commit_locally(const std::string& statement) {
    const preparation id = live_preparation();
    adapter_.records()->transact(id, [&](void* handle, record::rows& table) {
      run(static_cast<MYSQL*>(handle), statement);
      EXPECT_TRUE(table.add({id, record::kind::tcc, "take", record::state::prepared, {}}));
    });
  }
  [[nodiscard]] std::string durable_rows() const {
    return database_.sql("SELECT COUNT(*) FROM vow_branch")[0][0];
  }
  [[nodiscard]] static std::string shadow_sql() {
    return "CREATE TEMPORARY TABLE vow_branch (xid TEXT, branch TEXT, nonce BIGINT, kind TEXT, action TEXT, "
           "state TEXT, payload BLOB, created_at BIGINT, deadline BIGINT)";
  }

  Server& adapter_ = database_.adapter();
};

TEST_F(SessionReuse, CountsRoundTrips) {
  const vow::testing::CuttingProxy proxy(shared_server().socket());
  parameters params = database_.connection_params();
  params.socket.clear();
  params.port = proxy.port();
  for (const bool resets : {false, true}) {
    Server proxied(adapt(connect_to(params)), {.reset_session = resets, .ignored_findings = {}});
    // The proxy has served the previous adapter's goodbye by the end of this branch.
    pay(proxied);
    const int before = proxy.requests();
    pay(proxied);
    const int work = 1;
    // MySQL's reset changes the collation that the driver chose, so it must be restored.
    const int reset = !resets ? 0 : prepared_stays_attached() ? 1 : 2;
    EXPECT_EQ(proxy.requests() - before - work, (prepared_stays_attached() ? 3 : 8) + reset);
  }
}

TEST_F(SessionReuse, CountsRoundTripsWithRecords) {
  const vow::testing::CuttingProxy proxy(shared_server().socket());
  parameters params = database_.connection_params();
  params.socket.clear();
  params.port = proxy.port();
  Server proxied(adapt(connect_to(params)), {.ignored_findings = {}});
  pay(proxied);
  const preparation id = live_preparation();
  const int work = 1;
  int before = proxy.requests();
  const auto branch = proxied.begin({.id = id, .deadline = Server::Instant::max()});
  debit(db(*branch));
  branch->commit_one_phase(id);
  EXPECT_EQ(proxy.requests() - before - work, prepared_stays_attached() ? 4 : 7);
  before = proxy.requests();
  proxied.records()->transact(id, [](void* handle, record::rows&) { debit(static_cast<MYSQL*>(handle)); });
  EXPECT_EQ(proxy.requests() - before - work, prepared_stays_attached() ? 4 : 6);
  EXPECT_EQ(database_.cents(1), "97");
}

TEST_F(SessionReuse, PreparesUncheckedAfterObservedWrite) {
  const auto vote = [&](std::string_view name) {
    const auto branch =
        adapter_.begin({.id = new_preparation(), .deadline = Server::Instant::max(), .name = name});
    run(db(*branch), "SELECT * FROM accounts");
    const prepare_result result = branch->prepare();
    branch->rollback();
    return result;
  };
  adapter_.predictor().observe("pay", true);
  // The check is definite only if the server's transaction list has gone unread for a while.
  EXPECT_TRUE(eventually(
      [&] {
        EXPECT_EQ(vote("pay"), prepare_result::prepared);
        return vote("report") == prepare_result::read_only;
      },
      view_age));
}

TEST_F(SessionReuse, ResetsOnlyOnRequest) {
  for (const bool resets : {false, true}) {
    const auto pool = database_.open_adapter({.reset_session = resets, .ignored_findings = {}});
    pay(*pool, "SET @mine = 'kept'");
    EXPECT_EQ(query_in_branch(*pool, "SELECT @mine")[0][0], resets ? "" : "kept");
  }
}

TEST_F(SessionReuse, SettingsDoNotReachNextBranch) {
  const std::string query =
      "SHOW SESSION VARIABLES WHERE Variable_name IN ('autocommit','innodb_lock_wait_timeout',"
      "'lock_wait_timeout','wait_timeout','tx_isolation','transaction_isolation','sql_mode','time_zone',"
      "'character_set_results','foreign_key_checks')";
  const auto pool = database_.open_adapter({.isolation = isolation::server_default, .ignored_findings = {}});
  const rows initial = query_in_branch(*pool, query);
  int cents = 100;
  for (const char* statement :
       {"SET autocommit = 0", "SET completion_type = 2", "USE mysql",
        "SET innodb_lock_wait_timeout = 999, lock_wait_timeout = 999, wait_timeout = 999",
        "SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED", "SET SESSION TRANSACTION READ ONLY",
        "SET sql_mode = 'ANSI'", "SET time_zone = '+03:00'", "SET character_set_results = utf16",
        "SET foreign_key_checks = 0", "SET timestamp = 1000"}) {
    SCOPED_TRACE(statement);
    pay(*pool, statement);
    EXPECT_EQ(query_in_branch(*pool, query), initial);
    EXPECT_EQ(query_in_branch(*pool, "SELECT UNIX_TIMESTAMP() > 1000")[0][0], "1");
    pay(*pool);
    EXPECT_EQ(database_.cents(1), std::to_string(cents -= 2));
  }
}

TEST_F(SessionReuse, SelectLimitCannotHideRecords) {
  const preparation id = live_preparation();
  database_.begin_payment(id)->commit_one_phase(id);
  pay(adapter_, "SET sql_select_limit = 0");
  adapter_.records()->transact(id,
                               [&](void*, record::rows& table) { EXPECT_TRUE(table.find(id).has_value()); });
}

TEST_F(SessionReuse, BinaryLogStaysEnabled) {
  const auto branch = database_.begin_payment(new_preparation());
  EXPECT_NE(try_run(db(*branch), "SET sql_log_bin = 0"), 0u);
  branch->rollback();
  Server::Lease conn = adapter_.acquire();
  run(db(conn), "SET sql_log_bin = 0");
  adapter_.recycle(std::move(conn));
  EXPECT_EQ(query_in_branch(adapter_, "SELECT 0 + @@sql_log_bin")[0][0], "1");
}

TEST_F(SessionReuse, ReleasesNamedLocks) {
  const std::string holder = "SELECT IS_USED_LOCK('mine')";
  pay(adapter_, "DO GET_LOCK('mine', 0)");
  EXPECT_EQ(database_.sql(holder)[0][0], "");
  EXPECT_EQ(query_in_branch(adapter_, "SELECT GET_LOCK('mine', 0)")[0][0], "1");
  EXPECT_EQ(database_.sql(holder)[0][0], "");
  commit_locally("DO GET_LOCK('mine', 0)");
  EXPECT_EQ(database_.sql(holder)[0][0], "");
}

TEST_F(SessionReuse, LocalCommitIgnoresCompletionType) {
  commit_locally("SET completion_type = 'RELEASE'");
  commit_locally("SET completion_type = 'CHAIN'");
  pay(adapter_);
  EXPECT_EQ(durable_rows(), "2");
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(SessionReuse, TableLocksEndWithFailedTransaction) {
  EXPECT_EQ(error_of([&] { commit_locally("LOCK TABLES accounts WRITE, vow_branch WRITE"); }).code(),
            "VOW-5271");
  pay(*database_.open_adapter({}));
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(SessionReuse, TemporaryTableCannotHideRecords) {
  EXPECT_EQ(error_of([&] { commit_locally(shadow_sql()); }).code(), "VOW-5271");
  if (!prepared_stays_attached()) return;  // MySQL rejects temporary tables in a branch.
  pay(adapter_, shadow_sql());
  commit_locally("DO 0");
  EXPECT_EQ(durable_rows(), "1");
  pay(adapter_, shadow_sql());
  const preparation id = live_preparation();
  database_.begin_payment(id)->commit_one_phase(id);
  EXPECT_EQ(durable_rows(), "2");
}

TEST_F(SessionReuse, TemporaryTableCannotHideFence) {
  const std::string table = adapter_.create_fence_table();
  database_.sql("INSERT INTO vow_fence (name, token) VALUES ('job', 9)");
  commit_locally(
      "CREATE TEMPORARY TABLE vow_fence (name VARBINARY(200) PRIMARY KEY, token BIGINT, uses BIGINT)");
  const auto stale = database_.work(new_preparation());
  const row_key key{{"name", "job"}};
  const auto fence = [&] { return stale->access_row({row_request::kind::fence, table, key, 3}); };
  if (prepared_stays_attached()) {
    EXPECT_FALSE(fence());
  } else {
    EXPECT_THROW((void)fence(), sql::failure);
  }
}

TEST_F(SessionReuse, OnePhaseIsCancelledAfterWorkEndsBranch) {
  const preparation id = live_preparation();
  const auto branch = database_.begin_payment(id);
  run(db(*branch), "XA END " + xa_name(id));
  run(db(*branch), "XA ROLLBACK " + xa_name(id));
  EXPECT_EQ(error_of([&] { branch->commit_one_phase(id); }).code(), "VOW-5238");
  EXPECT_EQ(database_.sql("SELECT state FROM vow_branch").at(0).at(0), "cancelled");
}

}  // namespace
}  // namespace vow::mysql
