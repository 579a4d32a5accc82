// Tests how the result of a body decides its transaction, and which bodies do not compile.
#include <future>
#include <optional>
#include <system_error>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"
#include "tests/sdk/support/error_text.h"
#include "tests/support/retrying.h"

#include "vow/relay.h"

namespace vow::sdk {
namespace {

// The part of std::expected that the SDK uses. The tests are C++20.
struct ExpectedOrder {
  std::optional<int> order;
  [[nodiscard]] bool has_value() const { return order.has_value(); }
  [[nodiscard]] std::errc error() const { return order ? std::errc() : std::errc::no_space_on_device; }
};

struct RemoteStatus {
  bool is_ok = true;
  [[nodiscard]] bool ok() const { return is_ok; }
};

template <class Body>
constexpr bool runs = requires(client& owner, Body body) { owner.run("", body); };
template <class Body>
constexpr bool runs_async = requires(client& owner, Body body) { owner.run_async("", body, {}); };
template <class Body>
constexpr bool tries = requires(client& owner, Body body) { owner.try_run("", {}, body); };
template <class Deliver>
constexpr bool makes_sink = requires(Deliver deliver) { make_sink("", deliver); };
template <class Result>
using Returning = Result (*)(tx&);

TEST(Bodies, UnfinishedWorkDoesNotCompile) {
  EXPECT_TRUE(runs<Returning<int>>);
  EXPECT_FALSE(runs<Returning<std::future<int>>>);
  EXPECT_FALSE(runs<Returning<std::shared_future<void>>>);
  EXPECT_FALSE(runs<Returning<std::jthread>>);
  EXPECT_FALSE(runs_async<Returning<std::future<void>>>);
}

TEST(Bodies, AmbiguousOrDiscardedStatusDoesNotCompile) {
  EXPECT_FALSE(runs<Returning<bool>>);
  EXPECT_TRUE(runs<Returning<decision<bool>>>);

  EXPECT_TRUE(runs_async<Returning<void>>);
  EXPECT_FALSE(runs_async<Returning<bool>>);
  EXPECT_FALSE(runs_async<Returning<std::error_code>>);
  EXPECT_FALSE(runs_async<Returning<decision<int>>>);

  EXPECT_TRUE(tries<Returning<int>>);
  EXPECT_FALSE(tries<Returning<std::error_code>>);
  EXPECT_FALSE(tries<Returning<decision<int>>>);

  EXPECT_TRUE(makes_sink<void (*)(const message&)>);
  EXPECT_FALSE(makes_sink<bool (*)(const message&)>);
  EXPECT_FALSE(makes_sink<delivery (*)(const message&)>);

  EXPECT_TRUE((std::constructible_from<hook, void (*)(const branch_info&, std::string&)>));
  EXPECT_FALSE((std::constructible_from<hook, bool (*)(const branch_info&, std::string&)>));
}

TEST(Bodies, MutableLambdaDoesNotCompile) {
  auto moves = [order = std::string("tea")](tx&) mutable { order.clear(); };
  EXPECT_FALSE(runs<decltype(moves)>);
  EXPECT_FALSE(runs_async<decltype(moves)>);
  EXPECT_TRUE(runs<decltype(std::ref(moves))>);
}

class ResultTest : public ClusterFixture {
 protected:
  // Runs a purchase whose body returns `result`, and returns whether it has committed.
  template <class Result>
  bool commits(const Result& result) {
    const int before = order_store_.stock("order");
    (void)client_.run("buy", [&](tx& txn) {
      buy(txn);
      return result;
    });

    EXPECT_EQ(payment_store_.stock("payment"), order_store_.stock("order"));
    return order_store_.stock("order") > before;
  }
  void buy(tx& txn) {
    orders_.enlist(txn).add("order", 1);
    payments_.enlist(txn).add("payment", 1);
  }

  FakeStore order_store_{FakeStore::Ages::actual};
  FakeStore payment_store_{FakeStore::Ages::actual};
  client client_{options()};
  FakeResource orders_{client_, "orders-db", order_store_};
  FakeResource payments_{client_, "payments-db", payment_store_};
};

TEST_F(ResultTest, StatusWithAnErrorRollsBack) {
  EXPECT_FALSE(commits(std::make_error_code(std::errc::io_error)));
  EXPECT_FALSE(commits(std::errc::io_error));
  EXPECT_FALSE(commits(ExpectedOrder{}));
  EXPECT_FALSE(commits(RemoteStatus{.is_ok = false}));
  EXPECT_FALSE(commits(std::make_exception_ptr(std::runtime_error("declined"))));

  EXPECT_TRUE(commits(std::error_code()));
  EXPECT_TRUE(commits(std::errc()));
  EXPECT_TRUE(commits(ExpectedOrder{7}));
  EXPECT_TRUE(commits(RemoteStatus{}));
  EXPECT_TRUE(commits(std::exception_ptr()));
}

TEST_F(ResultTest, DecisionOverridesItsValue) {
  EXPECT_TRUE(commits(commit_with(false)));
  EXPECT_TRUE(commits(commit_with(std::errc::io_error)));
  EXPECT_FALSE(commits(rollback_with(true)));
}

TEST_F(ResultTest, RollbackReturnsTheValueWithoutARetry) {
  int attempts = 0;
  std::string callbacks;
  const std::unique_ptr<int> missing = client_.run("buy", retrying, [&](tx& txn) {
    ++attempts;
    buy(txn);
    txn.after_commit([&] { callbacks += "commit"; });
    txn.after_rollback([&] { callbacks += "rollback"; });
    return rollback_with(std::make_unique<int>(3));
  });

  EXPECT_EQ(*missing, 3);
  EXPECT_EQ(attempts, 1);
  EXPECT_EQ(callbacks, "rollback");
  EXPECT_EQ(FakeBranch::alive, 0);
}

TEST_F(ResultTest, StatusDoesNotHideATransientFailure) {
  payment_store_.before_begin = [is_first = true]() mutable {
    if (!std::exchange(is_first, false)) return;
    throw rolled_back({.code = "T", .message = "no connection", .remedy = {}, .xid = {}, .retryable = true});
  };

  const std::error_code status = client_.run("buy", retrying, [&](tx& txn) {
    try {
      buy(txn);
      return std::error_code();
    } catch (const error&) {
      return std::make_error_code(std::errc::io_error);
    }
  });

  EXPECT_FALSE(status);
  EXPECT_EQ(payment_store_.stock("payment"), 1);
}

}  // namespace
}  // namespace vow::sdk
