// Tests the before_prepare, after_commit and after_rollback callbacks.
#include <atomic>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class CompletionCallbacks : public ClusterFixture {
 protected:
  CompletionCallbacks() {
    connect(shop_);
    connect(payments_);
  }
  void add_callbacks(tx& txn, const std::string& label) {
    txn.after_commit([this, label] { events_.push_back(label + " committed"); });
    txn.after_rollback([this, label] { events_.push_back(label + " rolled back"); });
  }
  // Calls another process, which registers its own callbacks.
  void pay(tx& txn) {
    call payment_call = txn.call();
    const auto work = [&](tx& sub_txn) {
      accounts_.enlist(sub_txn).add("money", -10);
      sub_txn.after_commit([this] { ++remote_commits_; });
      sub_txn.after_rollback([this] { ++remote_rollbacks_; });
    };
    payment_call.complete(payments_.serve("pay", payment_call.headers(), work).headers);
  }

  FakeStore order_store_;
  FakeStore account_store_;
  client shop_{options("shop")};
  client payments_{options("payments")};
  FakeResource orders_{shop_, "orders-db", order_store_};
  FakeResource accounts_{payments_, "accounts-db", account_store_};
  std::vector<std::string> events_;
  std::atomic<int> remote_commits_{0};
  std::atomic<int> remote_rollbacks_{0};
};

TEST_F(CompletionCallbacks, RunOnceForActualOutcome) {
  shop_.run("order", [&](tx& txn) {
    orders_.enlist(txn).add("order", 1);
    add_callbacks(txn, "it");
    EXPECT_THAT(events_, IsEmpty());
  });
  EXPECT_THAT(events_, ElementsAre("it committed"));
  const auto failing = [&](tx& txn) {
    add_callbacks(txn, "another");
    throw std::logic_error("application error");
  };
  EXPECT_THROW(shop_.run("order", failing), std::logic_error);
  EXPECT_THAT(events_, ElementsAre("it committed", "another rolled back"));
}

TEST_F(CompletionCallbacks, AreScopedToOneAttempt) {
  int attempts = 0;
  shop_.run("order", retrying, [&](tx& txn) {
    orders_.enlist(txn).add("order", 1);
    add_callbacks(txn, std::to_string(++attempts));
    if (attempts == 1) throw std::runtime_error("deadlock");
  });
  EXPECT_THAT(events_, ElementsAre("1 rolled back", "2 committed"));
}

TEST_F(CompletionCallbacks, IgnoreCallbackExceptions) {
  shop_.run("order", [&](tx& txn) {
    orders_.enlist(txn).add("order", 1);
    txn.after_commit([] { throw std::runtime_error("no cache"); });
    txn.after_commit([] { throw 5; });
    add_callbacks(txn, "it");
  });
  EXPECT_EQ(order_store_.stock("order"), 1);
  EXPECT_THAT(events_, ElementsAre("it committed"));
}

TEST_F(CompletionCallbacks, BeforePrepareRunsInsideTransaction) {
  shop_.run("order", [&](tx& txn) {
    txn.before_prepare([&] {
      orders_.enlist(txn).add("order", 1);
      txn.before_prepare([&] { orders_.enlist(txn).add("order", 10); });
    });
  });
  EXPECT_EQ(order_store_.stock("order"), 11);
  const auto rejecting = [&](tx& txn) {
    orders_.enlist(txn).add("order", 1);
    txn.before_prepare([] { throw std::logic_error("too many"); });
  };
  EXPECT_THROW(shop_.run("order", rejecting), std::logic_error);
  EXPECT_EQ(order_store_.stock("order"), 11);
}

// Covers both separate and shared branches.
TEST_F(CompletionCallbacks, RunInCalledService) {
  int rounds = 0;
  for (const call_mode mode : {call_mode::single, call_mode::shared}) {
    ++rounds;
    const run_options opts{.calls = mode};
    shop_.run("order", opts, [&](tx& txn) { pay(txn); });
    EXPECT_TRUE(eventually([&] { return remote_commits_ == rounds; }));
    const auto failing = [&](tx& txn) {
      pay(txn);
      throw std::logic_error("application error");
    };
    EXPECT_THROW(shop_.run("order", opts, failing), std::logic_error);
    EXPECT_TRUE(eventually([&] { return remote_rollbacks_ == rounds; }));
  }
  EXPECT_EQ(remote_commits_, 2);
  EXPECT_EQ(account_store_.stock("money"), -20);
}

}  // namespace
}  // namespace vow::sdk
