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
    const auto branch = owner.begin({.id = new_preparation(), .deadline = sql::Instant::max()});
    debit(db(*branch));
    if (!statement.empty()) run(db(*branch), statement);
    EXPECT_EQ(branch->prepare(), prepare_result::prepared);
    branch->commit();
  }
  // Returns the result of `query` in a new branch.
  static rows query_in_branch(Server& owner, const std::string& query) {
    const auto branch = owner.begin({.id = new_preparation(), .deadline = sql::Instant::max()});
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
    EXPECT_EQ(proxy.requests() - before - work, 3 + (resets ? 4 : 0));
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
  const auto branch = proxied.begin({.id = id, .deadline = sql::Instant::max()});
  debit(db(*branch));
  branch->commit_one_phase(id);
  EXPECT_EQ(proxy.requests() - before - work, 5);
  before = proxy.requests();
  proxied.records()->transact(id, [](void* handle, record::rows&) { debit(static_cast<MYSQL*>(handle)); });
  EXPECT_EQ(proxy.requests() - before - work, 3);
  EXPECT_EQ(database_.cents(1), "97");
}

TEST_F(SessionReuse, ResetsOnlyOnRequest) {
  for (const bool resets : {false, true}) {
    const auto pool = database_.open_adapter({.reset_session = resets, .ignored_findings = {}});
    pay(*pool, "SET @mine = 'kept'");
    EXPECT_EQ(query_in_branch(*pool, "SELECT @mine")[0][0], resets ? "" : "kept");
  }
}

TEST_F(SessionReuse, SettingsDoNotAffectTheOutcome) {
  int commits = 0;
  for (const char* statement :
       {"SET completion_type = 2", "SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED",
        "SET sql_mode = 'ANSI'", "SET character_set_results = utf16", "SET sql_select_limit = 0",
        "SET timestamp = 1000", "USE mysql"}) {
    SCOPED_TRACE(statement);
    pay(adapter_, statement);
    EXPECT_EQ(database_.cents(1), std::to_string(100 - ++commits));
    EXPECT_EQ(database_.sql("SELECT COUNT(*) FROM vow_xa")[0][0], std::to_string(commits));
  }
}

TEST_F(SessionReuse, ReadOnlySessionFailsOnlyOneBranch) {
  pay(adapter_, "SET SESSION TRANSACTION READ ONLY");
  const auto failing = begin(adapter_, new_preparation());
  EXPECT_EQ(error_of([&] { debit(db(*failing)); }).code(), "VOW-5242");
  failing->rollback();

  pay(adapter_);
  EXPECT_EQ(database_.cents(1), "98");
}

TEST_F(SessionReuse, ReadOnlySessionFailsOnlyOneLocalTransaction) {
  pay(adapter_, "SET SESSION TRANSACTION READ ONLY");
  EXPECT_EQ(error_of([&] { commit_locally("DO 1"); }).code(), "VOW-5242");

  commit_locally("DO 1");
  EXPECT_EQ(durable_rows(), "1");
}

TEST_F(SessionReuse, ReadOnlyBranchLeavesSessionWritable) {
  database_.reader(new_preparation())->rollback();
  EXPECT_EQ(database_.reader(new_preparation())->prepare(), prepare_result::read_only);
  ASSERT_EQ(adapter_.connections().work_pool().idle(), 1u);

  pay(adapter_);
  EXPECT_EQ(database_.cents(1), "99");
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
            "VOW-5217");
  pay(*database_.open_adapter({}));
  EXPECT_EQ(database_.cents(1), "99");
}

TEST_F(SessionReuse, OnePhaseIsCancelledAfterWorkEndsBranch) {
  const preparation id = live_preparation();
  const auto branch = database_.begin_payment(id);
  run(db(*branch), "XA END " + xa_name(id));
  run(db(*branch), "XA ROLLBACK " + xa_name(id));
  EXPECT_EQ(error_of([&] { branch->commit_one_phase(id); }).code(), "VOW-5238");
  EXPECT_EQ(durable_rows(), "0");
}

TEST_F(SessionReuse, LeavesNoMarkerAfterWorkEndsBranch) {
  const preparation id = new_preparation();
  const auto branch = database_.begin_payment(id);
  run(db(*branch), "XA END " + xa_name(id));
  run(db(*branch), "XA ROLLBACK " + xa_name(id));
  EXPECT_EQ(error_of([&] { (void)branch->prepare(); }).code(), "VOW-5238");
  EXPECT_TRUE(database_.sql("SELECT * FROM vow_xa FOR UPDATE").empty());
}

}  // namespace
}  // namespace vow::mysql
