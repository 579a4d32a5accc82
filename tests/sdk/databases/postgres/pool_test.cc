// Tests that pooled sessions are alive and reset.

#include <future>

#include "tests/sdk/databases/postgres/fixture.h"
#include "tests/sdk/support/error_text.h"

namespace vow::postgres {
namespace {

using PoolOnPostgres = OnPostgres;

TEST_F(PoolOnPostgres, IsBoundedWithTimeout) {
  Server two(connecting(), {.max_connections = 2, .pool_timeout = milliseconds(50)});
  const auto first = two.connections().acquire_for_action();
  {
    const auto second = two.connections().acquire_for_action();
    EXPECT_EQ(code_of([&] { (void)two.connections().acquire_for_action(); }), "VOW-5210");
  }
  EXPECT_NO_THROW((void)two.connections().acquire_for_action());
}

TEST_F(PoolOnPostgres, WaiterGetsReleasedSession) {
  Server one(connecting(), {.max_connections = 1, .pool_timeout = milliseconds(20'000)});
  auto first = one.connections().acquire_for_action();
  const auto backend = first->backend_pid();
  auto second =
      std::async(std::launch::async, [&] { return one.connections().acquire_for_action()->backend_pid(); });
  first.release();
  EXPECT_EQ(second.get(), backend);
}

TEST_F(PoolOnPostgres, FailedConnectFreesSlot) {
  bool is_down = true;
  Server one(adapt([&] {
               if (is_down) throw pqxx::broken_connection("down");
               return std::make_unique<pqxx::connection>(dsn_);
             }),
             {.max_connections = 1, .pool_timeout = milliseconds(50)});
  EXPECT_THAT(thrown_text([&] { (void)one.connections().acquire_for_action(); }),
              error_with("VOW-5230", "connecting to PostgreSQL"));
  is_down = false;
  EXPECT_NO_THROW((void)one.connections().acquire_for_action());
}

TEST_F(PoolOnPostgres, ClosesUnreleasedSession) {
  const auto backend = adapter().connections().acquire_for_action()->backend_pid();
  EXPECT_EQ(idle_sessions(), 0u);
  EXPECT_TRUE(eventually([&] {
    return query("select count(*) from pg_stat_activity where pid = " + std::to_string(backend)) == "0";
  }));
}

TEST_F(PoolOnPostgres, NothingLeaksFromOneBranchToTheNext) {
  adapter_ = std::make_unique<Server>(adapt([this] {
                                        auto created = std::make_unique<pqxx::connection>(dsn_);
                                        run(*created,
                                            "set search_path = public, pg_temp; set time zone 'Asia/Tokyo'");
                                        return created;
                                      }),
                                      options{.max_connections = 1, .reset_session = true});
  for (const bool is_prepared : {true, false}) {
    SCOPED_TRACE(is_prepared);
    auto branch = begin(preparation_of("b"));
    const auto backend = work_of(*branch).exec("select pg_backend_pid()")[0][0].as<int>();
    work_of(*branch).exec(
        "set statement_timeout = 1234; set search_path = nowhere; set role pg_monitor; "
        "select pg_advisory_lock(3)");
    if (is_prepared) {
      work_of(*branch).exec("reset role; insert into public.account values (1, 10); set role pg_monitor");
      ASSERT_EQ(branch->prepare(), prepare_result::prepared);
      branch->commit();
    } else {
      work_of(*branch).exec("create temporary table t (a int)");
      work_of(*branch).exec("listen n; declare c cursor with hold for select 1");
      branch->rollback();
    }
    const auto next = begin(preparation_of("c"));
    const auto row = work_of(*next).exec(
        "select pg_backend_pid(), current_setting('statement_timeout'), current_setting('search_path'), "
        "current_user, current_setting('synchronous_commit'), "
        "(select count(*) from pg_listening_channels()), (select count(*) from pg_cursors), "
        "to_regclass('pg_temp.t') is null, current_setting('lock_timeout'), current_setting('timezone')")[0];
    EXPECT_EQ(row[0].as<int>(), backend) << "the test requires session reuse";
    EXPECT_EQ(row[1].as<std::string>(), "0");
    EXPECT_EQ(row[2].as<std::string>(), "public, pg_temp");
    EXPECT_EQ(row[3].as<std::string>(), testing::PostgresServer::user);
    EXPECT_EQ(row[4].as<std::string>(), "on");
    EXPECT_EQ(row[5].as<int>(), 0);
    EXPECT_EQ(row[6].as<int>(), 0);
    EXPECT_TRUE(row[7].as<bool>());
    EXPECT_EQ(row[8].as<std::string>(), "2s");
    EXPECT_EQ(row[9].as<std::string>(), "Asia/Tokyo") << "the connect function's settings were lost";
    EXPECT_EQ(query("select pg_try_advisory_lock(3)"), "t");
    next->rollback();
  }
}

TEST_F(PoolOnPostgres, SessionStateBelongsToTheApplication) {
  adapter({.max_connections = 1}).records()->create_table();
  const std::string changes =
      "insert into public.account select count(*), 10 from public.account; set synchronous_commit = off; "
      "set search_path = nowhere; set session authorization pg_monitor; set role pg_read_all_stats";
  const auto changed = [&](const preparation& id) {
    auto branch = begin(id);
    work_of(*branch).exec(changes);
    return branch;
  };

  const auto branch = changed(some_preparation);
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  EXPECT_EQ(query("select owner from pg_prepared_xacts where database = current_database()"), "vow");
  branch->commit();

  const preparation one_phase{current_xid(), "c", 1};
  changed(one_phase)->commit_one_phase(one_phase);
  adapter().records()->transact(one_phase, [&](void* handle, record::rows& rows) {
    static_cast<pqxx::dbtransaction*>(handle)->exec(changes);
    EXPECT_TRUE(rows.find(one_phase).has_value());
  });
  EXPECT_EQ(balances(), "0=10 1=10 2=10");

  const std::string settings =
      "select concat_ws(' ', current_user, current_setting('synchronous_commit'), "
      "current_setting('search_path'))";
  EXPECT_EQ(work_of(*begin(preparation_of("d"))).exec(settings)[0][0].as<std::string>(), "vow off nowhere");
  EXPECT_EQ(adapter().read("reading settings", settings).rows.at(0)[0], "vow on \"$user\", public");
}

TEST_F(PoolOnPostgres, LeftoverStateDoesNotBlockOrHideRecords) {
  RecordStore& records = *adapter({.max_connections = 1}).records();
  records.create_table();
  const auto commit = [&](const std::string& sql) {
    const preparation id{current_xid(), "b", 1};
    const auto branch = begin(id);
    work_of(*branch).exec("insert into account select count(*), 10 from account; " + sql);
    branch->commit_one_phase(id);
    return id;
  };
  EXPECT_TRUE(
      records.has_committed_branch(commit("create temporary table vow_branch (like vow_branch)").xid));
  commit("set default_transaction_read_only = on");
  const preparation id{current_xid(), "c", 1};
  const auto add = [&] {
    records.transact(id, [&](void*, record::rows& rows) {
      EXPECT_TRUE(rows.add({id, record::kind::one_phase, {}, record::state::committed, {}}));
    });
  };
  EXPECT_THAT(thrown_text(add), error_with("VOW-5249", "the local transaction"));
  EXPECT_EQ(code_of(add), "");
}

TEST_F(PoolOnPostgres, ReadOnlyErrorOfRowRequestClosesSession) {
  query("insert into account values (1, 10)");
  RecordStore& records = *adapter({.max_connections = 1}).records();
  const preparation id{current_xid(), "b", 1};
  records.transact(id, [](void* handle, record::rows&) {
    static_cast<pqxx::dbtransaction*>(handle)->exec("set default_transaction_read_only = on");
  });

  const row_request request{.operation = row_request::kind::lock, .table = "account", .key = {{"id", 1}}};
  const auto lock_account = [&] {
    records.transact(id, [&](void*, record::rows& rows) { EXPECT_TRUE(rows.access_row(request)); });
  };
  EXPECT_THAT(thrown_text(lock_account), error_with("VOW-5249", "the local transaction"));
  EXPECT_EQ(code_of(lock_account), "");
}

TEST_F(PoolOnPostgres, NewSessionOverridesSynchronousCommitOfServer) {
  EXPECT_EQ(adapter()
                .read("reading", "select source from pg_settings where name = 'synchronous_commit'")
                .rows.at(0)[0],
            "session");
}

TEST_F(PoolOnPostgres, StatementTimeoutDoesNotEndWaitForStandby) {
  const preparation id = preparation_of("b");
  prepare(id, 1, 10);
  block_commits();
  Server impatient(connecting_to(dsn_ + " options=-cstatement_timeout=500"), {});
  auto commit = std::async(std::launch::async, [&] { impatient.commit_prepared(id); });
  const auto is_over = [&] { return commit.wait_for(milliseconds(0)) == std::future_status::ready; };
  EXPECT_TRUE(eventually([&] {
    return is_over() || query(
                            "select count(*) from pg_stat_activity where wait_event = 'SyncRep' and "
                            "query_start < now() - interval '1 s'") == "1";
  }));
  EXPECT_FALSE(is_over());
  set_standby("");
  commit.get();
}

TEST_F(PoolOnPostgres, RecoveryLockOutlastsIdleTimeout) {
  Server owner(connecting_to(dsn_ + " options=-cidle_in_transaction_session_timeout=100"), {});
  EXPECT_TRUE(owner.try_run_exclusive([&] {
    EXPECT_TRUE(eventually([&] {
      return query(
                 "select count(*) from pg_stat_activity where datname = current_database() and state = "
                 "'idle in transaction' and state_change < now() - interval '300 ms'") == "1";
    }));
  }));
}

// Covers temporary tables, listeners and cursors of work that is committed without being prepared.
TEST_F(PoolOnPostgres, NothingLeaksFromACommitToTheNextBranch) {
  adapter({.max_connections = 1, .reset_session = true}).records()->create_table();
  const std::string leftovers =
      "create temporary table t (a int); listen n; declare c cursor with hold for select 1; select "
      "pg_advisory_lock(3)";
  const auto expect_clean = [&] {
    const auto next = begin(preparation_of("c"));
    const auto row = work_of(*next).exec(
        "select (select count(*) from pg_listening_channels()), (select count(*) from pg_cursors), "
        "to_regclass('pg_temp.t') is null")[0];
    EXPECT_EQ(row[0].as<int>(), 0);
    EXPECT_EQ(row[1].as<int>(), 0);
    EXPECT_TRUE(row[2].as<bool>());
    EXPECT_EQ(query("select pg_try_advisory_lock(3)"), "t");
    next->rollback();
  };
  auto one_phase = preparation_of("b");
  one_phase.xid = current_xid();
  const auto branch = begin(one_phase);
  work_of(*branch).exec(leftovers + "; insert into account values (1, 10)");
  branch->commit_one_phase(one_phase);
  expect_clean();
  adapter().records()->transact(one_phase, [&](void* handle, record::rows&) {
    static_cast<pqxx::dbtransaction*>(handle)->exec(leftovers);
  });
  expect_clean();
  EXPECT_EQ(balances(), "1=10");
}

// Otherwise branches blocked on the rows of prepared branches could starve phase two.
TEST_F(PoolOnPostgres, ReservesSlotsForPhaseTwo) {
  adapter({.max_connections = 4, .pool_timeout = milliseconds(50)});
  const auto prepared_branch = prepare(preparation_of("a"), 1, 10);
  std::vector<std::unique_ptr<branch>> active;
  std::string code;
  while (code.empty())
    code = code_of([&] { active.push_back(begin(preparation_of("b", active.size() + 1))); });
  EXPECT_EQ(code, "VOW-5210");
  EXPECT_EQ(active.size(), 3u);
  EXPECT_THAT([&] { (void)begin(some_preparation); },
              ::testing::ThrowsMessage<error>(::testing::HasSubstr("all 3 are in use")));
  EXPECT_NO_THROW(adapter().records()->transact(some_preparation, [](void*, record::rows&) {}))
      << "action callbacks have reserved slots too";
  prepared_branch->commit();
  EXPECT_EQ(balances(), "1=10");
}

TEST_F(PoolOnPostgres, ReplacesSessionThatDiedWhileIdle) {
  for (int i = 0; i < 2; ++i) {
    prepare(preparation_of(std::to_string(i)), i, 10)->commit();
    ASSERT_EQ(idle_sessions(), 1u);
    server_.kill();
    server_.start(default_settings());
  }
  prepare(preparation_of("b"), 5, 10)->commit();
  EXPECT_EQ(adapter().list_prepared().size(), 0u);
  EXPECT_EQ(balances(), "0=10 1=10 5=10");
}

TEST_F(PoolOnPostgres, ConnectFailureIsRetryable) {
  server_.kill();
  const error cause = error_of([&] { (void)begin(preparation_of("b")); });
  EXPECT_THAT(cause.what(), error_with("VOW-5230", "connecting to PostgreSQL"));
  EXPECT_TRUE(cause.retryable());
}

TEST_F(PoolOnPostgres, PreparesUnderLoginRole) {
  query("drop role if exists tenant; create role tenant; grant all on account to tenant");
  const auto as_tenant = adapt([this] {
    auto created = std::make_unique<pqxx::connection>(dsn_);
    // The tenant role may not set this parameter.
    run(*created, "set log_min_duration_statement = 5; set role tenant");
    return created;
  });
  Server tenants(as_tenant, {.max_connections = 1, .session_sql = "set app.shop = '42'"});
  for (int i = 0; i < 2; ++i) {
    const auto id = preparation_of(std::to_string(i));
    const auto branch = begin_on(tenants, id);
    const auto row = work_of(*branch).exec(
        "select current_user, current_setting('app.shop'), current_setting('log_min_duration_statement')")[0];
    EXPECT_EQ(row[0].as<std::string>(), "tenant");
    EXPECT_EQ(row[1].as<std::string>(), "42");
    EXPECT_EQ(row[2].as<std::string>(), "5ms");
    work_of(*branch).exec("insert into account values (" + std::to_string(i) + ", 10)");
    ASSERT_EQ(branch->prepare(), prepare_result::prepared);
    EXPECT_EQ(query("select owner from pg_prepared_xacts where gid = '" + id.name() + "'"),
              testing::PostgresServer::user);
    branch->commit();
  }
  EXPECT_EQ(balances(), "0=10 1=10");
}

// An application's own pool, whose sessions have synchronous_commit off.
class ApplicationPool {
 public:
  explicit ApplicationPool(const std::string& dsn) : one_(dsn) {
    pqxx::nontransaction(one_).exec(
        "set time zone 'Asia/Tokyo'; set app.tenant = '42'; set synchronous_commit = off; set role "
        "pg_monitor");
  }
  std::shared_ptr<pqxx::connection> take() {
    EXPECT_FALSE(std::exchange(is_taken_, true));
    return {&one_, [this](pqxx::connection*) { is_taken_ = false; }};
  }
  [[nodiscard]] pqxx::connection& one() { return one_; }
  [[nodiscard]] bool is_taken() const { return is_taken_; }

 private:
  pqxx::connection one_;
  bool is_taken_ = false;
};

TEST_F(PoolOnPostgres, BorrowedConnectionsAreReturnedUnchanged) {
  query("grant all on account to pg_monitor");
  ApplicationPool pool(dsn_);
  Server borrowing(adapt([&] { return pool.take(); }),
                   {.max_connections = 1, .keep_connections = false, .phase_two_connect = connecting()});
  const auto expect_unchanged = [&] {
    ASSERT_FALSE(pool.is_taken());
    pqxx::nontransaction txn(pool.one());
    const auto row = txn.exec(
        "select current_setting('timezone'), current_setting('synchronous_commit'), current_user, "
        "current_setting('app.tenant') || ' ' || current_setting('lock_timeout')")[0];
    EXPECT_EQ(row[0].as<std::string>(), "Asia/Tokyo");
    EXPECT_EQ(row[1].as<std::string>(), "off");
    EXPECT_EQ(row[2].as<std::string>(), "pg_monitor");
    EXPECT_EQ(row[3].as<std::string>(), "42 0");
  };
  for (const bool commits : {true, false}) {
    const auto branch = begin_on(borrowing, preparation_of("b", commits ? 1 : 2));
    work_of(*branch).exec("reset role; insert into account values (" + std::to_string(commits) + ", 10)");
    if (commits) {
      ASSERT_EQ(branch->prepare(), prepare_result::prepared);
      expect_unchanged();
      branch->commit();
    } else {
      branch->rollback();
    }
    expect_unchanged();
  }
  EXPECT_EQ(balances(), "1=10");
  {
    const auto abandoned = begin_on(borrowing, preparation_of("b", 3));
  }
  EXPECT_FALSE(pool.is_taken());
  EXPECT_FALSE(pool.one().is_open()) << "a session in an unknown state was returned to the pool";
}

TEST_F(PoolOnPostgres, SupportsSubtransactionsAndLargeObjects) {
  const auto branch = begin(preparation_of("b"));
  pqxx::dbtransaction& db = work_of(*branch);
  db.exec("insert into account values (1, 10)");
  try {
    pqxx::subtransaction part(db);
    part.exec("insert into account values (2, 10)");
    part.exec("insert into account values (1, 10)");
    ADD_FAILURE() << "the row was there already";
  } catch (const pqxx::unique_violation&) {
  }
  {
    pqxx::subtransaction part(db);
    part.exec("insert into account values (3, 10)");
    part.commit();
  }
#if PQXX_VERSION_MAJOR < 7
  const pqxx::oid picture = pqxx::largeobject(db).id();
  pqxx::largeobjectaccess(db, picture).write("portrait");
#else
  const pqxx::oid picture = pqxx::blob::from_buf(db, pqxx::binary_cast(std::string_view("portrait")));
#endif
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  branch->commit();
  EXPECT_EQ(balances(), "1=10 3=10");
  EXPECT_EQ(query("select convert_from(lo_get(" + std::to_string(picture) + "), 'UTF8')"), "portrait");
  const auto hasty = begin(preparation_of("c"));
  EXPECT_THROW(work_of(*hasty).commit(), pqxx::usage_error);
}

TEST_F(PoolOnPostgres, BorrowingRequiresOwnConnectionsForPhaseTwo) {
  EXPECT_EQ(code_of([&] { return open_adapter({.keep_connections = false}); }), "VOW-5004");
}

}  // namespace
}  // namespace vow::postgres
