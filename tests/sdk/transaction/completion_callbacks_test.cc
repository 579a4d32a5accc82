// Tests the before_prepare, after_commit and after_rollback callbacks.
#include <atomic>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"

namespace vow::sdk {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class Afterwards : public World {
 protected:
  Afterwards() {
    connect(shop_);
    connect(payments_);
  }
  void note(tx& in, const std::string& who) {
    in.after_commit([this, who] { said_.push_back(who + " committed"); });
    in.after_rollback([this, who] { said_.push_back(who + " rolled back"); });
  }
  // Calls another process, which registers its own callbacks.
  void pay(tx& in, const run_options& options = {}) {
    call paying = in.call();
    const auto work = [&](tx& part) {
      accounts_.in(part).add("money", -10);
      part.after_commit([this] { ++parts_committed_; });
      part.after_rollback([this] { ++parts_rolled_back_; });
    };
    paying.answered(payments_.serve("pay", paying.headers(), work, options).headers);
  }

  Shelf order_shelf_;
  Shelf account_shelf_;
  client shop_{options("shop")};
  client payments_{options("payments")};
  ShelfResource orders_{shop_, "orders-db", order_shelf_};
  ShelfResource accounts_{payments_, "accounts-db", account_shelf_};
  std::vector<std::string> said_;
  std::atomic<int> parts_committed_{0};
  std::atomic<int> parts_rolled_back_{0};
};

TEST_F(Afterwards, RunOnceForActualOutcome) {
  shop_.run("order", [&](tx& in) {
    orders_.in(in).add("order", 1);
    note(in, "it");
    EXPECT_THAT(said_, IsEmpty());
  });
  EXPECT_THAT(said_, ElementsAre("it committed"));
  const auto fails = [&](tx& in) {
    note(in, "another");
    throw std::logic_error("application error");
  };
  EXPECT_THROW(shop_.run("order", fails), std::logic_error);
  EXPECT_THAT(said_, ElementsAre("it committed", "another rolled back"));
}

TEST_F(Afterwards, AreScopedToOneAttempt) {
  int attempts = 0;
  shop_.run("order", [&](tx& in) {
    orders_.in(in).add("order", 1);
    note(in, std::to_string(++attempts));
    if (attempts == 1) throw std::runtime_error("deadlock");
  });
  EXPECT_THAT(said_, ElementsAre("1 rolled back", "2 committed"));
}

TEST_F(Afterwards, IgnoreCallbackExceptions) {
  shop_.run("order", [&](tx& in) {
    orders_.in(in).add("order", 1);
    in.after_commit([] { throw std::runtime_error("no cache"); });
    in.after_commit([] { throw 5; });
    note(in, "it");
  });
  EXPECT_EQ(order_shelf_.stock("order"), 1);
  EXPECT_THAT(said_, ElementsAre("it committed"));
}

TEST_F(Afterwards, BeforePrepareRunsInsideTransaction) {
  shop_.run("order", [&](tx& in) {
    in.before_prepare([&] {
      orders_.in(in).add("order", 1);
      in.before_prepare([&] { orders_.in(in).add("order", 10); });
    });
  });
  EXPECT_EQ(order_shelf_.stock("order"), 11);
  const auto refuses = [&](tx& in) {
    orders_.in(in).add("order", 1);
    in.before_prepare([] { throw std::logic_error("too many"); });
  };
  EXPECT_THROW(shop_.run("order", refuses), std::logic_error);
  EXPECT_EQ(order_shelf_.stock("order"), 11);
}

// Covers both separate and shared branches.
TEST_F(Afterwards, RunInCalledService) {
  int rounds = 0;
  for (const bool share : {false, true}) {
    ++rounds;
    const run_options how{.share = share};
    shop_.run("order", [&](tx& in) { pay(in, how); });
    EXPECT_TRUE(eventually([&] { return parts_committed_ == rounds; }));
    const auto fails = [&](tx& in) {
      pay(in, how);
      throw std::logic_error("application error");
    };
    EXPECT_THROW(shop_.run("order", fails), std::logic_error);
    EXPECT_TRUE(eventually([&] { return parts_rolled_back_ == rounds; }));
  }
  EXPECT_EQ(parts_committed_, 2);
  EXPECT_EQ(account_shelf_.stock("money"), -20);
}

}  // namespace
}  // namespace vow::sdk
