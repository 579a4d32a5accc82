// Tests local transactions on vow_branch: misuse by the application, lock conflicts and network failures.

#include <atomic>
#include <future>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "participant-sdk/cpp/tcc/actions.h"
#include "tests/sdk/databases/mysql/cutting_proxy.h"
#include "tests/sdk/databases/mysql/fixture.h"
#include "tests/sdk/support/error_text.h"

namespace vow::mysql {
namespace {

using ::testing::HasSubstr;
using vow::testing::CuttingProxy;

// Returns a WITH clause that generates the integers 1 to `last`.
std::string numbers(int last) {
  return "WITH RECURSIVE numbers(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < " +
         std::to_string(last) + ")";
}

class MysqlRecords : public OnSharedServer {
 protected:
  MysqlRecords() { store_.create_table(); }

  static preparation recorded(std::chrono::milliseconds begun_ago = 0ms) {
    txn::Xid xid = *txn::parse_xid(new_preparation().xid);
    const auto now = std::chrono::system_clock::now().time_since_epoch() - begun_ago;
    xid.begin_ms = static_cast<std::uint64_t>(std::chrono::floor<std::chrono::milliseconds>(now).count());
    return {to_string(xid), "-branch", 77};
  }
  static record::row prepared(const preparation& id) {
    return {id, record::kind::tcc, "take", record::state::prepared, {}};
  }
  using Work = std::function<void(MYSQL* db)>;
  static void attempt(record::store& target, const preparation& id, const Work& work) {
    target.transact(id, [&](void* handle, record::rows& table) {
      if (!table.add(prepared(id))) throw std::logic_error("there is a row");
      work(static_cast<MYSQL*>(handle));
    });
  }
  error error_of_attempt(const preparation& id, const Work& work) {
    return error_of([&] { attempt(store_, id, work); });
  }
  [[nodiscard]] std::string rows_of(const preparation& id) const {
    return database_.sql("SELECT COUNT(*) FROM vow_branch WHERE xid = '" + id.xid + "'").at(0).at(0);
  }
  static void take(MYSQL* db, int id) {
    run(db, "UPDATE accounts SET cents = cents - 1 WHERE id = " + std::to_string(id));
  }

  const std::unique_ptr<Server> pool_ = database_.open_adapter({.ignored_findings = {}});
  record::store& store_ = *pool_->records();
};

TEST_F(MysqlRecords, ReuseSessionOnlyIfAutocommitIsStillOff) {
  for (const bool enables_autocommit : {false, true}) {
    const auto fail = [&](MYSQL* db) {
      if (enables_autocommit) run(db, "SET autocommit = 1");
      throw std::logic_error("no");
    };
    EXPECT_THROW(attempt(store_, recorded(), fail), std::logic_error);
    EXPECT_EQ(pool_->connections().work_pool().idle(), enables_autocommit ? 0u : 1u);
  }
}

TEST_F(MysqlRecords, WorkWithClientFoundRows) {
  const auto counting = [params = database_.connection_params()] {
    MYSQL* const handle = ::mysql_init(nullptr);
    EXPECT_NE(::mysql_real_connect(handle, nullptr, params.user.c_str(), "", params.database.c_str(), 0,
                                   params.socket.c_str(), CLIENT_FOUND_ROWS),
              nullptr);
    return handle;
  };
  Server counts(adapt(counting), options{.ignored_findings = {}});
  const preparation id = recorded();
  for (const bool is_first : {true, false}) {
    counts.records()->transact(
        id, [&](void*, record::rows& table) { EXPECT_EQ(table.add(prepared(id)), is_first); });
  }
  EXPECT_EQ(rows_of(id), "1");
}

TEST_F(MysqlRecords, IgnoreUseStatement) {
  const preparation id = recorded();
  store_.transact(id, [&](void* handle, record::rows& table) {
    run(static_cast<MYSQL*>(handle), "USE mysql");
    EXPECT_TRUE(table.add(prepared(id)));
    table.update(id, record::state::committed, {});
  });
  EXPECT_EQ(rows_of(id), "1");
}

TEST_F(MysqlRecords, IgnoreSessionTimeZone) {
  const auto elsewhere = [params = database_.connection_params()] {
    MYSQL* const handle = connect_to(params)();
    run(handle, "SET time_zone = '+11:00'");
    return handle;
  };
  Server served(adapt(elsewhere), options{.ignored_findings = {}});
  record::store& store = *served.records();
  attempt(store, recorded(), [](MYSQL*) {});
  ASSERT_EQ(store.list(10, {}).size(), 1u);
  EXPECT_LT(store.list(10, {})[0].age, 30s);
  EXPECT_LT(store_.list(10, {})[0].age, 30s);
  EXPECT_THROW(attempt(store, recorded(61s), [](MYSQL*) {}), std::logic_error) << "its deadline is past";
}

TEST_F(MysqlRecords, DetectWorkThatEndsTransaction) {
  for (const char* end : {"COMMIT", "ROLLBACK", "BEGIN", "CREATE TABLE IF NOT EXISTS other (k INT)",
                          "SET autocommit = 1", "TRUNCATE TABLE accounts"}) {
    const preparation id = recorded();
    const error cause = error_of_attempt(id, [&](MYSQL* db) {
      run(db, end);
      run(db, "INSERT INTO accounts VALUES (9, 9) ON DUPLICATE KEY UPDATE cents = cents + 1");
    });
    EXPECT_EQ(cause.code(), "VOW-5217") << end;
    EXPECT_FALSE(cause.retryable()) << end;
  }
}

TEST_F(MysqlRecords, CommitNothingAfterTransactionEnds) {
  (void)error_of_attempt(recorded(), [&](MYSQL* db) {
    run(db, "ROLLBACK");
    take(db, 1);
  });
  EXPECT_EQ(database_.cents(1), "100");
}

class MysqlDeadlock : public MysqlRecords {
 protected:
  // Starts a session that locks row 2 and waits for row 1. It has changed more rows, so ours becomes the
  // victim.
  void start_rival(MYSQL* ours) {
    run(db(other_), "SET innodb_lock_wait_timeout = 50");
    run(db(other_), "BEGIN");
    run(db(other_), "INSERT INTO accounts " + numbers(50) + " SELECT n + 100, 1 FROM numbers");
    take(db(other_), 2);
    take(ours, 1);
    waiting_ = std::async(std::launch::async, [this] {
      take(db(other_), 1);
      run(db(other_), "ROLLBACK");
    });
    ASSERT_TRUE(eventually(
        [&] {
          return database_.sql(
                     "SELECT COUNT(*) FROM information_schema.innodb_trx WHERE trx_state = 'LOCK WAIT'")[0]
                                                                                                        [0] !=
                 "0";
        },
        view_age));
  }

  Session other_ = database_.connect();
  std::future<void> waiting_;
};

TEST_F(MysqlDeadlock, IsRetryableForAnyException) {
  const preparation id = recorded();
  const error cause = error_of_attempt(id, [&](MYSQL* db) {
    start_rival(db);
    if (try_run(db, "UPDATE accounts SET cents = 0 WHERE id = 2") != 0) throw std::runtime_error("odd");
  });
  EXPECT_THAT(cause.what(), error_with("VOW-5023", "deadlock victim"));
  EXPECT_TRUE(cause.retryable());
  EXPECT_THAT(cause.what(), HasSubstr("odd"));
  EXPECT_EQ(rows_of(id), "0");
}

TEST_F(MysqlDeadlock, RollsBackWorkThatIgnoresIt) {
  const preparation id = recorded();
  const error cause = error_of_attempt(id, [&](MYSQL* db) {
    start_rival(db);
    EXPECT_EQ(try_run(db, "UPDATE accounts SET cents = 0 WHERE id = 2"), code::deadlock);
    take(db, 3);
  });
  EXPECT_EQ(cause.code(), "VOW-5023");
  EXPECT_TRUE(cause.retryable());
  EXPECT_EQ(database_.cents(3), "100");
  EXPECT_EQ(rows_of(id), "0");
}

TEST_F(MysqlRecords, HonorLockTimeout) {
  const Session other = database_.connect();
  run(db(other), "BEGIN");
  take(db(other), 1);
  const error cause = error_of_attempt(recorded(), [](MYSQL* db) { take(db, 1); });
  EXPECT_EQ(cause.code(), "VOW-5231");
  EXPECT_TRUE(cause.retryable());
}

// A rollback releases the lock that other inserts wait for, without leaving a row.
TEST_F(MysqlRecords, AreAddedOnceDespiteRollback) {
  for (int round = 0; round < 10; ++round) {
    const preparation id = recorded();
    std::atomic<int> added = 0;
    std::vector<std::jthread> threads;
    for (int i = 0; i < 6; ++i) {
      threads.emplace_back([&, i] {
        try {
          store_.transact(id, [&](void*, record::rows& table) {
            if (!table.add(prepared(id))) return;
            if (i < 2) throw std::logic_error("no");
            ++added;
          });
        } catch (const std::logic_error&) {
        } catch (const error& cause) {
          EXPECT_TRUE(cause.retryable()) << cause.what();
        }
      });
    }
    threads.clear();
    EXPECT_LE(added, 1);
    EXPECT_EQ(rows_of(id), std::to_string(added));
  }
}

class MysqlCutOff : public MysqlRecords {
 protected:
  using Cut = CuttingProxy::Cut;
  using Notice = CuttingProxy::Notice;
  MysqlCutOff() {
    const auto take_one = [](void* db, const branch_info&, std::string&) {
      take(static_cast<MYSQL*>(db), 1);
    };
    const auto give_one = [](void* db, const branch_info&, std::string&) {
      run(static_cast<MYSQL*>(db), "UPDATE accounts SET cents = cents + 1 WHERE id = 1");
    };
    const auto count = [this](void*, const branch_info&, std::string&) { ++confirmed_; };
    take_ = actions_.add({.name = "take",
                          .kind = record::kind::tcc,
                          .on_try = take_one,
                          .on_confirm = count,
                          .on_cancel = give_one});
  }
  parameters by_proxy() {
    parameters params = database_.connection_params();
    params.socket.clear();
    params.port = proxy_.port();
    return params;
  }
  std::string state_of(const preparation& id) {
    const rows found = database_.sql("SELECT state FROM vow_branch WHERE xid = '" + id.xid + "'");
    return found.empty() ? "none" : found[0][0];
  }

  CuttingProxy proxy_{shared_server().socket()};
  Server by_proxy_{adapt(connect_to(by_proxy())), options{.ignored_findings = {}}};
  record::store& cut_off_ = *by_proxy_.records();
  sdk::Actions actions_{&cut_off_};
  std::shared_ptr<const sdk::ActionDefinition> take_;
  int confirmed_ = 0;
};

TEST_F(MysqlCutOff, UncertainTryIsCancelled) {
  for (const Cut point : {Cut::before_request, Cut::before_response}) {
    proxy_.cut_at("COMMIT", point, Notice::immediately);
    const preparation id = recorded();
    const error cause = error_of([&] { (void)actions_.begin(take_, id, {}); });
    EXPECT_EQ(cause.code(), "VOW-5019");
    EXPECT_EQ(cause.outcome(), outcome::rolled_back);
    EXPECT_TRUE(cause.retryable());
    EXPECT_EQ(state_of(id), "cancelled");
    EXPECT_EQ(database_.cents(1), "100");
  }
}

TEST_F(MysqlCutOff, TryWithLiveSessionIsCancelledLater) {
  proxy_.cut_at("COMMIT", Cut::before_request, Notice::on_demand);
  const preparation id = recorded();
  const error cause = error_of([&] { (void)actions_.begin(take_, id, {}); });
  EXPECT_EQ(cause.code(), "VOW-5019");
  EXPECT_EQ(cause.outcome(), outcome::rolled_back);
  EXPECT_EQ(state_of(id), "none");
  proxy_.close_held_connections();
  actions_.rollback(id);
  EXPECT_EQ(state_of(id), "cancelled");
  EXPECT_EQ(database_.cents(1), "100");
}

TEST_F(MysqlCutOff, UncertainConfirmIsResolved) {
  for (const Cut point : {Cut::before_request, Cut::before_response}) {
    const preparation id = recorded();
    const auto created = actions_.begin(take_, id, {});
    confirmed_ = 0;
    proxy_.cut_at("COMMIT", point, Notice::immediately);
    const error cause = error_of([&] { created->commit(); });
    EXPECT_EQ(cause.code(), "VOW-5019");
    EXPECT_EQ(cause.outcome(), outcome::unknown);
    created->commit();
    EXPECT_EQ(confirmed_, point == Cut::before_request ? 2 : 1);
    EXPECT_EQ(state_of(id), "committed");
  }
}

// After a reconnect, the following statements would be autocommitted.
TEST_F(MysqlCutOff, DetectsReconnect) {
  proxy_.cut_at("UPDATE accounts SET cents = cents - 1", Cut::before_request, Notice::immediately);
  const preparation id = recorded();
  const error cause = error_of([&] {
    attempt(cut_off_, id, [](MYSQL* db) {
      const char conn = 1;
      ::mysql_options(db, MYSQL_OPT_RECONNECT, &conn);  // worst case
      (void)try_run(db, "UPDATE accounts SET cents = cents - 1 WHERE id = 1");
      (void)try_run(db, "UPDATE accounts SET cents = cents - 1 WHERE id = 2");
    });
  });
  EXPECT_EQ(cause.code(), "VOW-5217");
  EXPECT_EQ(rows_of(id), "0");
}

TEST_F(MysqlRecords, RequireInnodbTable) {
  database_.sql("ALTER TABLE vow_branch ENGINE=MyISAM");
  EXPECT_EQ(error_of([&] { store_.create_table(); }).code(), "VOW-5144");
}

TEST_F(MysqlRecords, AreRemovedInBatches) {
  database_.sql("INSERT INTO vow_branch " + numbers(50) +
                " SELECT LPAD(a.n * 100 + b.n, 40, '0'), '-b', a.n, 'tcc', 'take', 'committed', NULL, 1, 1 "
                "FROM numbers a, numbers b");
  const preparation open = recorded();
  attempt(store_, open, [](MYSQL*) {});
  store_.remove_expired({0}, nullptr);
  EXPECT_EQ(database_.sql("SELECT COUNT(*) FROM vow_branch").at(0).at(0), "1");
  EXPECT_EQ(rows_of(open), "1");
}

TEST_F(MysqlRecords, CleanupRunsConcurrentlyWithUpdates) {
  std::atomic<bool> stopping = false;
  const auto without_error = [](const std::function<void()>& operation) {
    try {
      operation();
    } catch (const std::exception& cause) {
      ADD_FAILURE() << cause.what();
    }
  };
  std::jthread cleaning([&] {
    while (!stopping) without_error([&] { store_.remove_expired({1}, nullptr); });
  });
  std::vector<std::jthread> writers;
  for (int i = 0; i < 4; ++i) {
    writers.emplace_back([&] {
      for (int index = 0; index < 100; ++index) {
        const preparation id = recorded();
        without_error([&] {
          attempt(store_, id, [](MYSQL*) {});
          store_.transact(id, [&](void*, record::rows& table) {
            EXPECT_TRUE(table.find(id).has_value());
            table.update(id, index % 2 == 0 ? record::state::committed : record::state::cancelled, {});
          });
        });
      }
    });
  }
  writers.clear();
  stopping = true;
}

}  // namespace
}  // namespace vow::mysql
