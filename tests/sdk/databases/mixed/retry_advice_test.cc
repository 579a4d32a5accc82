// Tests that only an error of a rolled-back transaction advises a rerun. After a commit, a rerun would apply the work twice.
#include <mutex>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "participant-sdk/cpp/support/errors.h"
#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"
#include "tests/support/mysql_server.h"
#include "tests/support/retrying.h"

#include "vow/mysql.h"
#include "vow/sqlite.h"

namespace vow::sdk {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::ThrowsMessage;

constexpr const char* advice = "run the transaction again";

error advised(const error::details& fields) {
  error result(fields);
  result.add_retry_advice();
  return result;
}

// An error as a callback throws it if its own run() fails.
error retryable_error(const std::string& xid) { return advised(transient(xid, "work", "a deadlock").info()); }

class RetryAdvice : public ClusterFixture {
 protected:
  client_options logging_options() {
    client_options all = options();
    all.recovery_age = std::chrono::milliseconds(0);
    all.log = [this](log_level, std::string_view message) {
      const std::lock_guard lock(mutex_);
      log_.append(message).append("\n");
    };
    return all;
  }
  std::string log() {
    const std::lock_guard lock(mutex_);
    return log_;
  }
  // Returns the branch errors that the console and the command line show, once there are any.
  std::string reported_errors(const std::string& xid) {
    std::string errors;
    EXPECT_TRUE(eventually([&] {
      cluster_.on_loop([&](services::Coordinator& coordinator) {
        const auto info = coordinator.status().show(*txn::parse_xid(xid)).value();
        for (const auto& branch : info.branches) errors += branch.last_error;
      });
      return !errors.empty();
    }));
    return errors;
  }

  std::mutex mutex_;
  std::string log_;
  FakeStore shelf_{FakeStore::Ages::actual};
  client client_{logging_options()};
};

TEST(RetryAdviceInMessages, DependsOnTheOutcome) {
  error::details facts = retryable_error("x").info();
  EXPECT_THAT(advised(facts).what(), HasSubstr(advice));
  EXPECT_THAT(without_retry_advice(advised(facts)), AllOf(HasSubstr("a deadlock"), Not(HasSubstr(advice))));
  for (const outcome item : {outcome::committed, outcome::unknown}) {
    facts.outcome = item;
    EXPECT_THAT(advised(facts).what(), Not(HasSubstr(advice)));
  }
}

TEST_F(RetryAdvice, IsGivenOnlyToTheInitiator) {
  const auto fail = [](tx& txn) { throw transient(txn.xid(), "work", "a deadlock"); };
  tx order = client_.begin("order");
  const call payment = order.call();
  EXPECT_THAT([&] { (void)client_.serve("pay", payment.headers(), fail); },
              ThrowsMessage<rolled_back>(AllOf(HasSubstr("a deadlock"), Not(HasSubstr(advice)))));
  EXPECT_THAT([&] { client_.commit(order); }, ThrowsMessage<rolled_back>(HasSubstr(advice)));
  EXPECT_THAT([&] { client_.run("order", {.retry = retry::never()}, fail); },
              ThrowsMessage<rolled_back>(HasSubstr(advice)));
}

TEST_F(RetryAdvice, IsAbsentFromTheLogOfAutomaticRetries) {
  int attempts = 0;
  client_.run("order", retrying, [&](tx& txn) {
    if (++attempts == 1) throw retryable_error(txn.xid());
  });
  EXPECT_THAT(log(), AllOf(HasSubstr("a deadlock"), Not(HasSubstr(advice))));
}

TEST_F(RetryAdvice, IsAbsentWhenMariaDbIsDownInPhaseTwo) {
  testing::MysqlServer server;
  mysql::parameters where;
  where.socket = server.socket();
  where.user = "root";
  where.database = server.new_database();
  mysql::resource payments(client_, "payments", mysql::connect_to(where));
  const auto query = [&](const std::string& sql) {
    const std::unique_ptr<MYSQL, void (*)(MYSQL*)> connection(server.connect(where.database), mysql_close);
    return mysql::run(connection.get(), sql);
  };
  query("CREATE TABLE charge (id INT PRIMARY KEY) ENGINE=InnoDB");
  // Hooks are prepared last, so the server dies between its prepare and the decision.
  sqlite::resource records(client_, "records", directory_.path() + "/records.db");
  const hook nothing = [](const branch_info&, std::string&) {};
  const action kill =
      records.hooks("kill", [&](const branch_info&, std::string&) { server.kill(); }, nothing, nothing);

  const std::string xid = client_.run("charge", retrying, [&](tx& txn) {
    mysql::run(payments.enlist(txn), "INSERT INTO charge VALUES (1)");
    kill(txn);
    return txn.xid();
  });
  EXPECT_THAT(reported_errors(xid), AllOf(HasSubstr("VOW-5230"), Not(HasSubstr(advice))));
  server.start();
  EXPECT_TRUE(eventually([&] { return query("SELECT id FROM charge").size() == 1; }));
  EXPECT_THAT(log(), AllOf(HasSubstr("VOW-5230"), Not(HasSubstr(advice))));
}

TEST_F(RetryAdvice, IsAbsentFromPhaseTwoAndRecoveryOfAnyAdapter) {
  FakeResource stock(client_, "stock", shelf_);
  FakeResource spares(client_, "spares", shelf_);
  shelf_.set_fault_hook([](FakeStore::Step step, const std::string& name) {
    if (step == FakeStore::Step::commit) throw retryable_error(name);
  });
  const std::string xid = client_.run("order", retrying, [&](tx& txn) {
    stock.enlist(txn).add("tea", 1);
    spares.enlist(txn).add("cups", 1);
    return txn.xid();
  });
  EXPECT_THAT(reported_errors(xid), AllOf(HasSubstr("a deadlock"), Not(HasSubstr(advice))));
  EXPECT_TRUE(eventually([&] { return log().find("cannot finish vow.") != std::string::npos; }));
  EXPECT_THAT(log(), Not(HasSubstr(advice)));
}

TEST_F(RetryAdvice, IsAbsentFromTheCommitOfAnAction) {
  sqlite::resource records(client_, "records", directory_.path() + "/records.db");
  const hook nothing = [](const branch_info&, std::string&) {};
  const hook fail = [](const branch_info& branch, std::string&) { throw retryable_error(branch.xid); };
  const action send = records.hooks("send", nothing, fail, nothing);
  const std::string xid = client_.run("notify", retrying, [&](tx& txn) {
    send(txn);
    return txn.xid();
  });
  EXPECT_THAT(reported_errors(xid), AllOf(HasSubstr("a deadlock"), Not(HasSubstr(advice))));
  EXPECT_THAT(log(), Not(HasSubstr(advice)));
}

TEST_F(RetryAdvice, IsAbsentFromSagaSteps) {
  resource mails(client_, "mails");
  mails.saga_step("send", [](const branch_info& step, std::string&) { throw retryable_error(step.xid); });
  const std::string xid = client_.run("notify", retrying, [](tx& txn) {
    txn.start_saga(R"({"name": "news", "steps": [{"name": "send", "call": "mails/send", "pivot": true}]})");
    return txn.xid();
  });
  std::string status;
  EXPECT_TRUE(eventually([&] {
    cluster_.on_loop([&](services::Coordinator& coordinator) {
      status = coordinator.status().show(sagas::SagaId{*txn::parse_xid(xid), 0}).value().blocked_on;
    });
    return status.find("a deadlock") != std::string::npos;
  }));
  EXPECT_THAT(status + log(), Not(HasSubstr(advice)));
}

}  // namespace
}  // namespace vow::sdk
