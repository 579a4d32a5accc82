// Tests the explicit and asynchronous transaction API.
#include <atomic>
#include <future>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"
#include "tests/support/retrying.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;
using Step = FakeStore::Step;

class BeginTest : public ClusterFixture {
 protected:
  tx work() {
    tx txn = client_->begin("move");
    stock_->enlist(txn).add("thing", -1);
    orders_->enlist(txn).add("thing", 1);
    return txn;
  }
  static std::string error_message(const std::exception_ptr& failure) {
    try {
      if (failure) std::rethrow_exception(failure);
      return "";
    } catch (const std::exception& e) {
      return e.what();
    }
  }
  void expect_moved(int times) {
    EXPECT_TRUE(eventually([&] { return FakeBranch::alive == 0; }));
    EXPECT_EQ(stock_store_.stock("thing"), -times);
    EXPECT_EQ(order_store_.stock("thing"), times);
    EXPECT_EQ(stock_store_.prepared() + order_store_.prepared(), 0u);
  }

  FakeStore stock_store_;
  FakeStore order_store_;
  std::unique_ptr<client> client_ = std::make_unique<client>(options());
  std::unique_ptr<FakeResource> stock_ = std::make_unique<FakeResource>(*client_, "stock-db", stock_store_);
  std::unique_ptr<FakeResource> orders_ = std::make_unique<FakeResource>(*client_, "orders-db", order_store_);
};

TEST_F(BeginTest, CommitsExplicitly) {
  tx txn = work();
  EXPECT_EQ(stock_store_.stock("thing"), 0);
  client_->commit(txn);
  expect_moved(1);
  EXPECT_THROW(client_->commit(txn), misuse) << "the transaction is already finished";
  expect_moved(1);
}

TEST_F(BeginTest, RollsBackExplicitly) {
  tx txn = work();
  client_->rollback(txn);
  expect_moved(0);
}

TEST_F(BeginTest, RollsBackOnDestruction) {
  {
    const tx dropped = work();
  }
  expect_moved(0);
}

TEST_F(BeginTest, DestructorDoesNotWaitForDatabase) {
  std::promise<void> release;
  const auto released = release.get_future().share();
  stock_store_.set_fault_hook([&](Step step, const std::string&) {
    if (step == Step::rollback) released.wait();
  });
  {
    const tx dropped = work();
  }
  release.set_value();  // reached only if the destructor did not block
  expect_moved(0);
}

TEST_F(BeginTest, DroppedTransactionMayOutliveResource) {
  std::promise<void> release;
  const auto released = release.get_future().share();
  std::atomic<int> databases{0};
  stock_store_.set_fault_hook([&](Step step, const std::string&) {
    if (step != Step::rollback) return;
    released.wait();
    databases = FakeDatabase::alive.load();
  });
  {
    const tx dropped = work();
  }
  stock_.reset();
  orders_.reset();
  release.set_value();
  expect_moved(0);
  EXPECT_GE(databases, 1) << "the branch was rolled back in a database that was destroyed";
}

TEST_F(BeginTest, CommitReportsError) {
  order_store_.set_fault_hook([](Step step, const std::string&) {
    if (step == Step::prepare) throw std::runtime_error("disk full");
  });
  tx txn = work();
  EXPECT_THROW(client_->commit(txn), std::runtime_error);
  expect_moved(0);
}

// Starts more transactions than the client has threads.
TEST_F(BeginTest, DestructorWaitsForAsyncRuns) {
  std::atomic<int> done = 0;
  std::atomic<int> runs = 0;
  for (int i = 0; i < 100; ++i) {
    const auto move = [&](tx& txn) {
      if (++runs <= 10)
        throw rolled_back({.code = "T", .message = "once more", .remedy = {}, .xid = {}, .retryable = true});
      stock_->enlist(txn).add("thing", -1);
      orders_->enlist(txn).add("thing", 1);
    };
    client_->run_async(
        "move", move,
        [&](const std::exception_ptr& failure) {
          EXPECT_EQ(error_message(failure), "");
          ++done;
        },
        retrying);
  }
  client_.reset();
  EXPECT_EQ(done, 100);
  EXPECT_EQ(runs, 110);
  EXPECT_EQ(order_store_.stock("thing"), 100);
}

TEST_F(BeginTest, RunAsyncReportsError) {
  std::promise<std::string> message;
  client_->run_async(
      "fail", [](tx&) { throw std::logic_error("no"); },
      [&](const std::exception_ptr& failure) { message.set_value(error_message(failure)); });
  EXPECT_EQ(message.get_future().get(), "no");
}

struct LazyTask {
  struct promise_type;
};

struct LazyAwaitable {
  [[nodiscard]] static bool await_ready() { return false; }
};

// Checks that every entry point accepts, or that every one rejects, a function that returns `Result`.
template <class Result>
void expect_compiles(bool expected) {
  const auto body = [](auto&&...) { return Result(); };
  using Database = basic_resource<int*>;

  EXPECT_EQ(expected, (requires(client& owner) { owner.run("", body); }));
  EXPECT_EQ(expected, (requires(client& owner) { owner.run("", {}, body); }));
  EXPECT_EQ(expected, (requires(client& owner) { owner.try_run("", {}, body); }));
  EXPECT_EQ(expected, (requires(client& owner) { owner.serve("", {}, body); }));
  EXPECT_EQ(expected, (requires(client& owner) { owner.run_async("", body, {}); }));
  EXPECT_EQ(expected, (requires(client& owner) { owner.run_async("", {}, body); }));
  EXPECT_EQ(expected, (requires(client& owner) { owner.serve_async("", {}, body, {}); }));
  EXPECT_EQ(expected,
            (requires(client& owner, void (*plain)(tx&)) { owner.serve_async("", {}, plain, body); }));
  EXPECT_EQ(expected, (requires(client& owner) { owner.define_saga("", body); }));

  EXPECT_EQ(expected, (requires(tx& txn) { txn.before_prepare(body); }));
  EXPECT_EQ(expected, (requires(tx& txn) { txn.after_commit(body); }));
  EXPECT_EQ(expected, (requires(tx& txn) { txn.after_rollback(body); }));

  EXPECT_EQ(expected, (requires(resource& service) { service.hooks("", body, {}, {}); }));
  EXPECT_EQ(expected, (requires(resource& service) { service.saga_step("", body); }));
  EXPECT_EQ(expected, (requires(resource& service) { service.saga_transaction("", body); }));
  EXPECT_EQ(expected, (requires(Database& db) { db.tcc("", body, {}, {}); }));
  EXPECT_EQ(expected, (requires(Database& db) { db.saga_step("", {}, body); }));
}

TEST(Coroutines, DoNotCompileAsBodiesOrCallbacks) {
  expect_compiles<std::string>(true);
  expect_compiles<LazyTask>(false);
  expect_compiles<LazyAwaitable>(false);
}

}  // namespace
}  // namespace vow::sdk
