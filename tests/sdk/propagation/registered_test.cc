// Tests registered transactions on the test kit's virtual clock. The conformance runner covers the other rules.
#include <atomic>
#include <functional>
#include <future>
#include <memory>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/support/error_text.h"
#include "tests/support/eventually.h"

#include "vow/testing.h"

namespace vow::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::Property;
using ::testing::Throws;

class RegisteredTest : public ::testing::Test {
 protected:
  struct Service {
    Service(RegisteredTest& test, const std::string& process)
        : app(test.client_options_of(process)),
          accounts(app, "accounts-db", test.accounts_),
          ledger(app, "ledger-db", test.ledger_) {}
    client app;
    sdk::FakeResource accounts;
    sdk::FakeResource ledger;
  };

  client_options client_options_of(const std::string& process) {
    client_options settings = cluster_.options(process);
    settings.log = [this](log_level, std::string_view line) {
      if (line.find("may include part of the request's work") != std::string_view::npos) ++partial_warnings_;
    };
    return settings;
  }
  // Serves a request that has only TX_XID.
  void serve_in(const tx& txn, const std::function<void(tx&)>& body, const run_options& options = {}) {
    (void)payments_->app.serve("pay", {{"TX_XID", txn.xid()}}, body, options);
  }
  void debit(tx& txn) { payments_->accounts.enlist(txn).add("money", -10); }
  void pay_in(const tx& caller) {
    serve_in(caller, [&](tx& txn) { debit(txn); });
  }
  // Calls another C++ service, which adds a ledger entry.
  reply book(const headers& sent) {
    return books_.app.serve("book", sent, [&](tx& txn) { books_.ledger.enlist(txn).add("entry", 1); });
  }
  void restart_payments() {
    payments_.reset();
    payments_ = std::make_unique<Service>(*this, "payments");
  }
  void expect_effects(int payments, int entries = 0) {
    cluster_.settle();
    EXPECT_EQ(accounts_.prepared() + ledger_.prepared(), 0u);
    EXPECT_EQ(accounts_.stock("money"), -10 * payments);
    EXPECT_EQ(ledger_.stock("entry"), entries);
  }

  std::atomic<int> partial_warnings_{0};
  // Recovery considers every prepared branch immediately, because these stores report an age of one hour.
  sdk::FakeStore accounts_;
  sdk::FakeStore ledger_;
  cluster cluster_;
  std::unique_ptr<Service> payments_ = std::make_unique<Service>(*this, "payments");
  Service books_{*this, "books"};
};

// The initiator makes no calls through the SDK, so it commits after a failed request, as a Seata client can.
class JoinTest : public RegisteredTest {
 protected:
  void serve(const std::function<void(tx&)>& body, const run_options& options = {}) {
    serve_in(order_, body, options);
  }
  void pay() { pay_in(order_); }
  // Returns the code of the commit's error, or an empty string. The commit does not wait for a rollback, so VOW-5074 may
  // quote that error.
  std::string commit() {
    const std::string text = thrown_text([&] { shop_.commit(order_); });
    const std::size_t start = text.starts_with("VOW-5074") ? text.find("VOW-", 1) : 0;
    return text.substr(start, std::string_view("VOW-0000").size());
  }

  client shop_{cluster_.options("shop")};
  // The commit is sent however far settle() has advanced the clock, and does not wait for phase two.
  tx order_ = shop_.begin("order", {.outcome_timeout = 24h, .completion_timeout = 0ms, .registered = true});
};

TEST_F(JoinTest, CommitsWithTheInitiator) {
  pay();
  EXPECT_EQ(accounts_.prepared(), 1u);
  EXPECT_EQ(commit(), "");
  expect_effects(1);
}

TEST_F(JoinTest, RollsBackWithTheInitiator) {
  pay();
  shop_.rollback(order_);
  EXPECT_EQ(cluster_.outcome(order_.xid()), outcome::rolled_back);
  expect_effects(0);
}

TEST_F(JoinTest, RollsBackAtTheDeadline) {
  pay();
  expect_effects(0);
  EXPECT_THROW(shop_.commit(order_), rolled_back);
}

TEST_F(JoinTest, RepeatedRequestIsANewBranch) {
  pay();
  pay();
  EXPECT_EQ(commit(), "");
  expect_effects(2);
}

TEST_F(JoinTest, RepeatedVoteIsTheSameBranch) {
  cluster_.drop_response(request::vote);
  pay();
  EXPECT_EQ(cluster_.pending_faults(), 0u);
  EXPECT_EQ(cluster_.transactions().at(0).branches.size(), 1u);
  EXPECT_EQ(commit(), "");
  expect_effects(1);
}

// Once the voter's session has ended, any process that serves the resource may receive the command.
TEST_F(JoinTest, ReleasesABranchThatAnotherProcessHasCommitted) {
  pay();
  ASSERT_TRUE(accounts_.finish(accounts_.ages().begin()->first, true));
  EXPECT_EQ(commit(), "");
  expect_effects(1);
}

TEST_F(JoinTest, VotesSurviveALeaderChangeAndRecoveryScans) {
  pay();
  cluster_.restart();
  pay();
  const int scans = accounts_.scans;
  restart_payments();
  ASSERT_TRUE(eventually([&] { return accounts_.scans > scans; }));
  EXPECT_EQ(commit(), "");
  expect_effects(2);
}

TEST_F(JoinTest, UnregisteredPreparationAbortsNothingAndIsRolledBackAfterTheCommit) {
  cluster_.crash_before(step::vote, {.process = "payments"});
  EXPECT_THROW(pay(), crashed);
  const int scans = accounts_.scans;
  restart_payments();
  // Each of the two processes scans, so the third scan follows the response to an earlier one.
  ASSERT_TRUE(eventually(
      [&] {
        cluster_.advance(50ms);
        return accounts_.scans >= scans + 3;
      },
      10ms));
  EXPECT_EQ(accounts_.prepared(), 1u);
  pay();
  EXPECT_EQ(commit(), "");
  expect_effects(1);
}

TEST_F(JoinTest, LateRequestIsRolledBack) {
  pay();
  EXPECT_EQ(commit(), "");
  EXPECT_THROW(pay(), rolled_back);
  EXPECT_EQ(partial_warnings_.load(), 0);
  expect_effects(1);
}

TEST_F(JoinTest, CommitBetweenTwoVotesKeepsTheRegisteredBranch) {
  cluster_.delay(request::vote, 1900ms, {.process = "payments", .nth = 2});
  // Blocks phase two, so that the first branch is still prepared when the second vote is rejected.
  std::atomic<bool> is_blocked{true};
  accounts_.set_fault_hook([&](sdk::FakeStore::Step at, const std::string&) {
    if (at == sdk::FakeStore::Step::commit && is_blocked) throw std::runtime_error("the database is down");
  });
  auto served = std::async(std::launch::async, [&] {
    serve([&](tx& txn) {
      debit(txn);
      payments_->ledger.enlist(txn).add("entry", 1);
    });
  });
  EXPECT_TRUE(eventually([&] { return cluster_.pending_faults() == 0; }));
  EXPECT_EQ(commit(), "");
  cluster_.advance(1900ms);
  EXPECT_THROW(served.get(), rolled_back);
  EXPECT_EQ(partial_warnings_.load(), 1);
  is_blocked = false;
  expect_effects(1, 0);
  accounts_.set_fault_hook({});
}

TEST_F(JoinTest, PassesTheTransactionOnToBothKindsOfService) {
  serve([&](tx& txn) {
    debit(txn);
    call to_vow = txn.call();
    to_vow.complete(book(to_vow.headers()).headers);

    call to_seata = txn.seata_call();
    EXPECT_EQ(to_seata.headers().at("tx_xid"), order_.xid());
    to_seata.complete({});
  });
  EXPECT_EQ(commit(), "");
  expect_effects(1, 1);
}

TEST_F(JoinTest, FailureAfterANestedCallRollsBackTheTransaction) {
  const auto fail_after_call = [&](tx& txn) {
    call nested = txn.call();
    nested.complete(book(nested.headers()).headers);
    throw std::runtime_error("insufficient funds");
  };
  EXPECT_THROW(serve(fail_after_call), std::runtime_error);
  EXPECT_EQ(commit(), "VOW-2103");
  expect_effects(0, 0);
}

TEST_F(JoinTest, RefusalOutlastsAnOutageAndAStop) {
  std::stop_source stop;
  const auto fail_after_call = [&](tx& txn) {
    call nested = txn.call();
    nested.complete(book(nested.headers()).headers);
    cluster_.stop();
    stop.request_stop();
    throw std::runtime_error("insufficient funds");
  };
  auto served = std::async(std::launch::async, [&] { serve(fail_after_call, {.stop = stop.get_token()}); });
  ASSERT_TRUE(eventually([&] { return stop.stop_requested(); }));

  // Let several call timeouts pass.
  for (int i = 0; i < 5; ++i) {
    cluster_.advance(2s);
    EXPECT_EQ(served.wait_for(20ms), std::future_status::timeout);
  }

  cluster_.start();
  EXPECT_THROW(served.get(), std::runtime_error);
  EXPECT_EQ(commit(), "VOW-2103");
  expect_effects(0, 0);
}

TEST_F(JoinTest, FailureWithoutABranchLeavesTheTransactionOpen) {
  const auto fail = [&](tx& txn) {
    debit(txn);
    throw std::runtime_error("insufficient funds");
  };
  EXPECT_THROW(serve(fail), std::runtime_error);
  pay();
  EXPECT_EQ(commit(), "");
  expect_effects(1);
}

TEST_F(JoinTest, RejectsSharedBranchesSagasAndOwnedLocks) {
  const auto do_nothing = [](tx&) {};
  EXPECT_THROW(serve(do_nothing, {.share = true}), misuse);
  EXPECT_THROW(serve([](tx& txn) { (void)txn.start_saga("refund"); }), misuse);
  EXPECT_THROW(serve([](tx& txn) { (void)txn.lock("account"); }), misuse);
  EXPECT_THROW((void)order_.start_saga("refund"), misuse);
  EXPECT_THROW((void)order_.lock("account"), misuse);
}

TEST_F(RegisteredTest, CommitsAfterLostResponsesAndALeaderChange) {
  for (const request type : {request::begin_registered, request::vote, request::commit}) {
    cluster_.drop_response(type, {.process = "books"});
  }
  books_.app.run("book", {.retry = retry::never(), .registered = true}, [&](tx& txn) {
    books_.ledger.enlist(txn).add("entry", 1);
    cluster_.restart();
  });
  EXPECT_EQ(cluster_.pending_faults(), 0u);
  expect_effects(0, 1);
}

TEST_F(RegisteredTest, InitiatorThatCrashesAfterItsVoteIsRolledBack) {
  cluster_.crash_after(step::vote, {.process = "payments"});
  EXPECT_THROW(payments_->app.run("pay", {.registered = true}, [&](tx& txn) { debit(txn); }), crashed);
  restart_payments();
  expect_effects(0);
}

TEST_F(RegisteredTest, RejectedVoteOfTheInitiatorRollsBackAndRunsTheCallbacks) {
  int rollbacks = 0;
  const auto is_refused = Throws<rolled_back>(Property(&error::code, "VOW-2103"));
  const auto body = [&](tx& txn) {
    txn.after_rollback([&] { ++rollbacks; });
    books_.ledger.enlist(txn).add("entry", 1);

    // The service leaves a call incomplete, and therefore sends a refused vote.
    EXPECT_THROW(serve_in(txn, [](tx& served) { (void)served.call(); }), rolled_back);
  };

  EXPECT_THAT([&] { books_.app.run("book", {.retry = retry::never(), .registered = true}, body); },
              is_refused);
  EXPECT_EQ(rollbacks, 1);
  EXPECT_EQ(ledger_.prepared(), 0u);
  expect_effects(0, 0);
}

TEST_F(RegisteredTest, ExplicitRollbackWaitsForTheBranchesOfOtherProcesses) {
  tx order = books_.app.begin("order", {.completion_timeout = 30s, .registered = true});
  pay_in(order);
  std::promise<void> unblock;
  accounts_.set_fault_hook(
      [unblocked = unblock.get_future().share()](auto, const auto&) { unblocked.wait(); });

  auto rollback = std::async(std::launch::async, [&] { books_.app.rollback(order); });
  EXPECT_EQ(rollback.wait_for(100ms), std::future_status::timeout);
  unblock.set_value();
  rollback.get();
  EXPECT_EQ(accounts_.prepared(), 0u);
}

}  // namespace
}  // namespace vow::testing
