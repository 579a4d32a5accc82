// Tests enlistments that fail, and a transaction that several threads use.
#include <atomic>
#include <barrier>
#include <future>
#include <latch>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

class EnlistmentTest : public ClusterFixture {
 protected:
  void order(tx& txn) { orders_.enlist(txn).add("order", 1); }
  void pay(tx& txn) { payments_.enlist(txn).add("payment", 1); }
  void order_and_ignore_failed_payment(tx& txn) {
    order(txn);
    try {
      pay(txn);
    } catch (const error&) {
      ++ignored_errors_;
    }
  }
  // Makes the next enlistment of the payments fail.
  void fail_next_payment(bool is_retryable) {
    payment_store_.before_begin = [is_retryable, is_next = true]() mutable {
      if (!std::exchange(is_next, false)) return;
      throw rolled_back(
          {.code = "T", .message = "no connection", .remedy = {}, .xid = {}, .retryable = is_retryable});
    };
  }

  static auto throws(const char* text) { return ::testing::ThrowsMessage<error>(::testing::HasSubstr(text)); }
  static bool accepts_work(tx& txn) {
    try {
      txn.after_commit([] {});
      return true;
    } catch (const misuse&) {
      return false;
    }
  }
  void expect_purchases(int count) {
    EXPECT_TRUE(eventually([&] { return FakeBranch::alive == 0; }));
    EXPECT_EQ(order_store_.stock("order"), count);
    EXPECT_EQ(payment_store_.stock("payment"), count);
    EXPECT_EQ(order_store_.prepared() + payment_store_.prepared(), 0u);
  }

  FakeStore order_store_{FakeStore::Ages::actual};
  FakeStore payment_store_{FakeStore::Ages::actual};
  client client_{options()};
  FakeResource orders_{client_, "orders-db", order_store_};
  FakeResource payments_{client_, "payments-db", payment_store_};
  int ignored_errors_ = 0;
};

TEST_F(EnlistmentTest, CaughtFailurePreventsCommit) {
  fail_next_payment(/*is_retryable=*/false);
  EXPECT_THAT([&] { client_.run("buy", [&](tx& txn) { order_and_ignore_failed_payment(txn); }); },
              throws("no connection"));
  expect_purchases(0);
}

TEST_F(EnlistmentTest, CaughtFailureIsRetriedIfRetryable) {
  fail_next_payment(/*is_retryable=*/true);
  client_.run("buy", retrying, [&](tx& txn) { order_and_ignore_failed_payment(txn); });
  EXPECT_EQ(ignored_errors_, 1);
  expect_purchases(1);
}

TEST_F(EnlistmentTest, CaughtFailurePreventsVote) {
  fail_next_payment(/*is_retryable=*/false);
  client caller(options("the caller"));
  const auto call_service = [&](tx& txn) {
    call request = txn.call();
    const reply response =
        client_.serve("buy", request.headers(), [&](tx& part) { order_and_ignore_failed_payment(part); });
    request.complete(response.headers);
  };

  EXPECT_THAT([&] { caller.run("shop", call_service); }, throws("no connection"));
  expect_purchases(0);
}

TEST_F(EnlistmentTest, ThreadsEnlistTwoDatabasesInParallel) {
  std::barrier<> both(2);
  order_store_.before_begin = [&] { both.arrive_and_wait(); };
  payment_store_.before_begin = order_store_.before_begin;

  constexpr int purchases = 200;
  for (int i = 0; i < purchases; ++i) {
    client_.run("buy", retrying, [&](tx& txn) {
      auto ordered = std::async(std::launch::async, [&] { order(txn); });
      auto paid = std::async(std::launch::async, [&] { pay(txn); });
      ordered.get();
      paid.get();
    });
  }
  expect_purchases(purchases);
}

TEST_F(EnlistmentTest, ThreadsShareTheBranchOfOneDatabase) {
  std::atomic<int> begun{0};
  payment_store_.before_begin = [&] {
    ++begun;
    // Give the other thread time to enter, in case mutual exclusion is broken.
    (void)eventually([&] { return begun > 1; }, std::chrono::milliseconds(1), std::chrono::milliseconds(200));
  };

  client_.run("buy", retrying, [&](tx& txn) {
    auto other = std::async(std::launch::async, [&] { return &payments_.enlist(txn); });
    const FakeBranch* const own = &payments_.enlist(txn);
    EXPECT_EQ(other.get(), own);
    order(txn);
    pay(txn);
  });
  EXPECT_EQ(begun, 1);
  expect_purchases(1);
}

TEST_F(EnlistmentTest, ThreadsAddCallbacksCallsAndLocks) {
  constexpr int threads = 4;
  std::latch all(threads);
  std::atomic<int> callbacks{0};
  std::atomic<std::uint64_t> token{0};
  const auto work = [&](tx& txn) {
    all.arrive_and_wait();
    txn.before_prepare([&] { std::async(std::launch::async, [&] { order(txn); }).get(); });
    txn.after_commit([&] { ++callbacks; });

    const std::uint64_t own_token = txn.lock("job");
    EXPECT_THAT(token.exchange(own_token), ::testing::AnyOf(0u, own_token));

    call request = txn.call();
    request.complete(client_.serve("pay", request.headers(), [&](tx& part) { pay(part); }).headers);
  };

  client_.run("buy", {.calls = call_mode::separate}, [&](tx& txn) {
    std::vector<std::future<void>> tasks;
    while (std::ssize(tasks) < threads) tasks.push_back(std::async(std::launch::async, [&] { work(txn); }));
    for (std::future<void>& task : tasks) task.get();
  });
  EXPECT_EQ(callbacks, threads);
  expect_purchases(threads);
}

TEST_F(EnlistmentTest, ThreadThatIsStillEnlistingPreventsCommit) {
  tx txn = client_.begin("buy");
  order(txn);

  std::latch is_enlisting(1);
  payment_store_.before_begin = [&] {
    is_enlisting.count_down();
    EXPECT_TRUE(eventually([&] { return !accepts_work(txn); }));
  };
  auto late = std::async(std::launch::async, [&] { EXPECT_THAT([&] { pay(txn); }, throws("VOW-5005")); });
  is_enlisting.wait();

  EXPECT_THAT([&] { client_.commit(txn); }, throws("another thread is still using payments-db"));
  late.get();
  expect_purchases(0);
}

}  // namespace
}  // namespace vow::sdk
