// Tests branches that are prepared without an inspection, because they are predicted to write.
#include "tests/sdk/databases/mysql/cutting_proxy.h"
#include "tests/sdk/databases/postgres/fixture.h"
#include "tests/support/in_process_cluster.h"

#include "vow/client.h"

namespace vow::postgres {
namespace {

class PredictionOnPostgres : public OnPostgres {
 protected:
  std::unique_ptr<branch> predicted(const std::string& name, const preparation& id = some_preparation) {
    adapter().predictor().observe(name, true);
    return begin_named(adapter(), name, id);
  }
  template <class Work>
  static bool fails_retryably(Work work) {
    try {
      (void)work();
    } catch (const error& cause) {
      return cause.retryable();
    }
    return false;
  }
};

TEST_F(PredictionOnPostgres, TwoBranchesTakeEightRoundTrips) {
  query("insert into account values (1, 0), (2, 0)");
  testing::CuttingProxy proxy(server_.socket());
  const auto connect = [dsn = dsn_ + " port=" + std::to_string(proxy.port())] {
    return std::make_unique<pqxx::connection>(dsn);
  };
  const testing::TemporaryDirectory directory(testing::TemporaryDirectory::Location::memory);
  testing::InProcessCluster cluster(1, directory.path());
  client_options settings;
  settings.endpoints = cluster.addresses();
  settings.recovery_interval = std::chrono::hours(1);
  client bank(settings);
  resource east(bank, "east", connect, {.allow_non_durable = true});
  resource west(bank, "west", connect, {.allow_non_durable = true});
  // Recovery and deadlock detection add occasional requests of their own, so the minimum counts.
  int fewest = 1'000;
  for (int i = 0; i < 50; ++i) {
    const int before = proxy.requests();
    bank.run("transfer", [&](tx& txn) {
      east.enlist(txn).exec("update account set balance = balance - 1 where id = 1");
      west.enlist(txn).exec("update account set balance = balance + 1 where id = 2");
    });
    ASSERT_TRUE(eventually_true([&] { return prepared() == "0"; }));
    fewest = std::min(fewest, proxy.requests() - before);
  }
  EXPECT_EQ(fewest, 8);
  EXPECT_EQ(balances(), "1=-50 2=50");
}

TEST_F(PredictionOnPostgres, WorkWithoutRetriesIsNotPredicted) {
  const testing::TemporaryDirectory directory(testing::TemporaryDirectory::Location::memory);
  testing::InProcessCluster cluster(1, directory.path());
  client_options settings;
  settings.endpoints = cluster.addresses();
  client bank(settings);
  auto database = open_adapter({.allow_non_durable = true});
  database->predictor().observe("report", true);
  basic_resource<pqxx::dbtransaction&> accounts(bank, "accounts", std::move(database));
  const auto report = [&](tx& txn) {
    accounts.enlist(txn).exec("set transaction isolation level serializable");
  };

  tx txn = bank.begin("report");
  EXPECT_NO_THROW(report(txn));
  bank.commit(txn);
  EXPECT_NO_THROW(bank.run("report", {.retry = retry::never()}, report));
}

TEST_F(PredictionOnPostgres, ChecksAgainAndStopsPredictingForReaders) {
  const auto vote_of_reader = [&] {
    const auto reader = begin_named(adapter(), "order", some_preparation);
    const prepare_result vote = reader->prepare();
    reader->rollback();
    return vote;
  };
  adapter().predictor().observe("order", true);
  for (unsigned i = 0; i < sql::WritePredictor::predictions_per_check; ++i)
    ASSERT_EQ(vote_of_reader(), prepare_result::prepared);
  EXPECT_EQ(vote_of_reader(), prepare_result::read_only);
  adapter().predictor().observe("order", true);
  EXPECT_EQ(vote_of_reader(), prepare_result::read_only);
}

TEST_F(PredictionOnPostgres, NeverCommitsFailedOrEndedWork) {
  adapter().records()->create_table();
  const preparation id{current_xid(), "b", 1};
  for (const bool is_one_phase : {false, true}) {
    const auto code_after = [&](const char* sql) {
      const auto branch = predicted("order", id);
      try {
        work_of(*branch).exec(sql);
      } catch (const pqxx::data_exception&) {  // the application swallows the error
      }
      return code_of([&] { is_one_phase ? branch->commit_one_phase(id) : (void)branch->prepare(); });
    };
    EXPECT_EQ(code_after("insert into account values (1, 10); select 1 / 0"), "VOW-5216");
    for (const char* end :
         {"commit", "rollback", "commit and chain", "commit; begin; insert into account values (1, 10)"})
      EXPECT_EQ(code_after(end), "VOW-5217") << end;
  }
  EXPECT_EQ(prepared(), "0");
  EXPECT_EQ(balances(), "");
  EXPECT_EQ(query("select count(*) from vow_branch"), "0");
}

TEST_F(PredictionOnPostgres, ReaderThatCannotBePreparedCostsOneRetry) {
  for (const char* sql :
       {"notify n", "listen n", "declare c cursor with hold for select 1", "select pg_export_snapshot()"}) {
    SCOPED_TRACE(sql);
    const auto first = predicted(sql);
    work_of(*first).exec(sql);
    EXPECT_TRUE(fails_retryably([&] { return first->prepare(); }));
    const auto retry = predicted(sql);
    work_of(*retry).exec(sql);
    EXPECT_EQ(retry->prepare(), prepare_result::read_only);
  }
}

TEST_F(PredictionOnPostgres, ReadOnlyTransactionCostsOneRetry) {
  adapter().records()->create_table();
  const preparation id{current_xid(), "b", 1};
  const auto attempt = [&] {
    const auto branch = predicted("report", id);
    work_of(*branch).exec("set transaction read only");
    branch->commit_one_phase(id);
  };
  EXPECT_TRUE(fails_retryably(attempt));
  EXPECT_NO_THROW(attempt());
}

TEST_F(PredictionOnPostgres, SetTransactionCostsOneRetry) {
  const std::string sql = "set transaction isolation level serializable";
  const auto first = predicted("order");
  try {
    work_of(*first).exec(sql);
    ADD_FAILURE();
  } catch (const std::exception& cause) {
    EXPECT_TRUE(first->is_transient(cause));
  }
  first->rollback();
  EXPECT_NO_THROW(work_of(*predicted("order")).exec(sql));
}

TEST_F(PredictionOnPostgres, HigherIsolationLevelsAreNotPredicted) {
  const auto first =
      begin_named(adapter({.isolation = isolation::repeatable_read}), "order", some_preparation);
  work_of(*first).exec("insert into account values (1, 10)");
  ASSERT_EQ(first->prepare(), prepare_result::prepared);
  EXPECT_FALSE(adapter().predictor().predicts_write("order"));
}

TEST_F(PredictionOnPostgres, DetectsManualRollback) {
  const auto branch = predicted("order");
  ASSERT_EQ(branch->prepare(), prepare_result::prepared);
  query("rollback prepared '" + name_of(branch).name() + "'");
  EXPECT_EQ(code_of([&] { branch->commit(); }), "VOW-5222");
}

}  // namespace
}  // namespace vow::postgres
