// Tests C++ services in a registered transaction, whose initiator sends only the header TX_XID.
#include <atomic>
#include <functional>
#include <future>
#include <memory>

#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/propagation/registered_initiator.h"

#include "vow/testing.h"

namespace vow::testing {
namespace {

using namespace std::chrono_literals;

class JoinTest : public ::testing::Test {
 protected:
  struct Service {
    Service(JoinTest& test, const std::string& process)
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
  void serve(const std::function<void(tx&)>& body, const run_options& options = {}) {
    (void)payments_->app.serve("pay", initiator_.request(), body, options);
  }
  void debit(tx& txn) { payments_->accounts.enlist(txn).add("money", -10); }
  void pay() {
    serve([&](tx& txn) { debit(txn); });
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
  sdk::RegisteredInitiator initiator_{cluster_.options().endpoints.front()};
};

TEST_F(JoinTest, CommitsWithTheInitiator) {
  pay();
  EXPECT_EQ(accounts_.prepared(), 1u);
  EXPECT_EQ(initiator_.commit().verdict, wire::Verdict::committed);
  expect_effects(1);
}

TEST_F(JoinTest, RollsBackWithTheInitiator) {
  pay();
  EXPECT_EQ(initiator_.rollback().verdict, wire::Verdict::rolled_back);
  expect_effects(0);
}

TEST_F(JoinTest, RollsBackAtTheDeadline) {
  pay();
  expect_effects(0);
  EXPECT_EQ(initiator_.commit().verdict, wire::Verdict::rolled_back);
}

TEST_F(JoinTest, RepeatedRequestIsANewBranch) {
  pay();
  pay();
  initiator_.commit();
  expect_effects(2);
}

TEST_F(JoinTest, RepeatedVoteIsTheSameBranch) {
  cluster_.drop_response(request::vote);
  pay();
  EXPECT_EQ(cluster_.pending_faults(), 0u);
  EXPECT_EQ(cluster_.transactions().at(0).branches.size(), 1u);
  initiator_.commit();
  expect_effects(1);
}

// Once the voter's session has ended, any process that serves the resource may receive the command.
TEST_F(JoinTest, ReleasesABranchThatAnotherProcessHasCommitted) {
  pay();
  ASSERT_TRUE(accounts_.finish(accounts_.ages().begin()->first, true));
  initiator_.commit();
  expect_effects(1);
}

TEST_F(JoinTest, VotesSurviveALeaderChangeAndRecoveryScans) {
  pay();
  cluster_.restart();
  pay();
  const int scans = accounts_.scans;
  restart_payments();
  ASSERT_TRUE(eventually([&] { return accounts_.scans > scans; }));
  EXPECT_EQ(initiator_.commit().verdict, wire::Verdict::committed);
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
  EXPECT_EQ(initiator_.commit().verdict, wire::Verdict::committed);
  expect_effects(1);
}

TEST_F(JoinTest, LateRequestIsRolledBack) {
  pay();
  initiator_.commit();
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
  EXPECT_EQ(initiator_.commit().verdict, wire::Verdict::committed);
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
    EXPECT_FALSE(book(to_vow.headers()).replayed);
    const reply duplicate = book(to_vow.headers());
    EXPECT_TRUE(duplicate.replayed);
    to_vow.complete(duplicate.headers);

    call to_seata = txn.call();
    EXPECT_EQ(to_seata.headers().at("tx_xid"), initiator_.xid());
    to_seata.complete({});
  });
  initiator_.commit();
  expect_effects(1, 1);
}

TEST_F(JoinTest, FailureAfterANestedCallRollsBackTheTransaction) {
  const auto fail_after_call = [&](tx& txn) {
    call nested = txn.call();
    nested.complete(book(nested.headers()).headers);
    throw std::runtime_error("insufficient funds");
  };
  EXPECT_THROW(serve(fail_after_call), std::runtime_error);
  const wire::RegisteredStatus status = initiator_.commit();
  EXPECT_EQ(status.verdict, wire::Verdict::rolled_back);
  EXPECT_EQ(status.reason, wire::Reason::vote_refused);
  expect_effects(0, 0);
}

TEST_F(JoinTest, FailureWithoutABranchLeavesTheTransactionOpen) {
  const auto fail = [&](tx& txn) {
    debit(txn);
    throw std::runtime_error("insufficient funds");
  };
  EXPECT_THROW(serve(fail), std::runtime_error);
  pay();
  EXPECT_EQ(initiator_.commit().verdict, wire::Verdict::committed);
  expect_effects(1);
}

TEST_F(JoinTest, RejectsSharedBranchesSagasAndOwnedLocks) {
  const auto do_nothing = [](tx&) {};
  EXPECT_THROW(serve(do_nothing, {.share = true}), misuse);
  EXPECT_THROW(serve([](tx& txn) { (void)txn.start_saga("refund"); }), misuse);
  EXPECT_THROW(serve([](tx& txn) { (void)txn.lock("account"); }), misuse);
}

}  // namespace
}  // namespace vow::testing
