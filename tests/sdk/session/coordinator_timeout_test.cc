// Tests, on virtual time, which work fails once the client has had no leader for coordinator_timeout. A call that
// waits for any other timeout takes minutes of real time.
#include <atomic>
#include <future>

#include <gmock/gmock.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/support/error_text.h"
#include "tests/support/eventually.h"

#include "vow/testing.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

class CoordinatorTimeout : public ::testing::Test {
 protected:
  // Each new resource replaces the session. Wait for one that has opened after the last of them, because a session
  // that opens during a test would restart the timeout.
  CoordinatorTimeout() {
    cluster_.restart();
    app_.run("connect", {.registered = true}, [](tx&) {});
  }
  ~CoordinatorTimeout() override {
    EXPECT_LT(std::chrono::steady_clock::now() - start_time_, 55s) << "a call has waited in real time";
  }

  static constexpr const char* waiting_saga =
      R"({"name": "nap", "steps": [{"name": "a", "wait_for": "wake"}]})";

  client_options options() const {
    client_options result = cluster_.options();
    result.coordinator_timeout = 3min;
    return result;
  }
  // Stops the coordinator, and returns once the client has noticed.
  void lose_session() {
    cluster_.stop();
    const without_transaction independent;
    ASSERT_TRUE(
        eventually([&] { return !code_of([&] { return app_.begin("see", {.timeout = 1ms}); }).empty(); }));
  }
  void exceed_timeout() {
    lose_session();
    cluster_.advance(3min);
  }
  void transfer(tx& txn) {
    stock_.enlist(txn).add("tea", -1);
    orders_.enlist(txn).add("tea", 1);
  }
  // Counts the prepares of the resource `stock_` from now on.
  void count_prepares() {
    stock_store_.set_fault_hook([this](FakeStore::Step at, const std::string&) {
      if (at == FakeStore::Step::prepare) ++prepares_;
    });
  }

  const std::chrono::steady_clock::time_point start_time_ = std::chrono::steady_clock::now();
  const run_options patient_{.timeout = 1h};
  std::atomic<int> prepares_{0};
  testing::cluster cluster_;
  FakeStore stock_store_{FakeStore::Ages::actual};
  FakeStore order_store_{FakeStore::Ages::actual};
  client app_{options()};
  FakeResource stock_{app_, "stock-db", stock_store_};
  FakeResource orders_{app_, "orders-db", order_store_};
};

TEST_F(CoordinatorTimeout, CallerWaitsOnlyForTheRestOfTheTimeout) {
  lose_session();
  cluster_.advance(2min);
  auto code =
      std::async(std::launch::async, [&] { return code_of([&] { return app_.begin("order", patient_); }); });
  EXPECT_EQ(code.wait_for(20ms), std::future_status::timeout);

  cluster_.advance(1min);
  EXPECT_EQ(code.get(), "VOW-5001");
}

TEST_F(CoordinatorTimeout, CountsFromTheStartOfTheClient) {
  cluster_.stop();
  client newcomer(options());
  cluster_.advance(3min);
  EXPECT_EQ(code_of([&] { return newcomer.begin("order", patient_); }), "VOW-5001");
}

TEST_F(CoordinatorTimeout, NewWorkFailsUntilTheClientHasASession) {
  tx caller = app_.begin("caller", patient_);
  const headers request = caller.call().headers();
  const reader prices("prices", [](read_transaction::time_point) -> std::unique_ptr<read_transaction> {
    throw std::logic_error("a snapshot without a leader must not open its databases");
  });
  exceed_timeout();

  const auto expect_failure = [](const char* work, const auto& call) {
    EXPECT_EQ(code_of(call), "VOW-5001") << work;
  };
  expect_failure("run", [&] { app_.run("order", patient_, [&](tx& txn) { transfer(txn); }); });
  expect_failure("registered", [&] { return app_.begin("order", {.timeout = 1h, .registered = true}); });
  expect_failure("serve", [&] { return app_.serve("pay", request, [](tx&) { ADD_FAILURE(); }, patient_); });
  expect_failure("lock", [&] { return app_.lock("job", {.wait = 1h}); });
  expect_failure("start", [&] { return app_.start_saga(waiting_saga); });
  expect_failure("signal", [&] { return app_.signal_saga(saga_key{"nap", "k"}, "wake"); });
  expect_failure("snapshot", [&] { app_.snapshot({prices}, {.timeout = 1h}, [](snapshot&) {}); });

  cluster_.start();
  const auto order = [&] { app_.run("order", patient_, [&](tx& txn) { transfer(txn); }); };
  EXPECT_TRUE(eventually([&] { return code_of(order).empty(); }));
  EXPECT_EQ(stock_store_.stock("tea"), -1);
}

TEST_F(CoordinatorTimeout, OnePhaseCommitNeedsNoSession) {
  stock_store_.supports_one_phase = true;
  exceed_timeout();
  app_.run("take", patient_, [&](tx& txn) { stock_.enlist(txn).add("tea", -1); });
  EXPECT_EQ(stock_store_.stock("tea"), -1);
}

TEST_F(CoordinatorTimeout, RunningTransactionIsNeitherPreparedNorRetried) {
  count_prepares();
  int attempts = 0;
  const auto body = [&](tx& txn) {
    ++attempts;
    transfer(txn);
    exceed_timeout();
  };

  EXPECT_THROW(app_.run("order", patient_, body), unavailable);
  EXPECT_EQ(attempts, 1);
  EXPECT_EQ(prepares_, 0);
}

TEST_F(CoordinatorTimeout, RunningRequestIsNotPrepared) {
  tx caller = app_.begin("caller", patient_);
  const headers request = caller.call().headers();
  count_prepares();
  const auto handler = [&](tx& txn) {
    stock_.enlist(txn).add("tea", -1);
    exceed_timeout();
  };

  EXPECT_THROW((void)app_.serve("take", request, handler), unavailable);
  EXPECT_EQ(prepares_, 0);
  cluster_.start();
}

TEST_F(CoordinatorTimeout, CommitThatMayHaveBeenSentWaitsForItsOutcome) {
  tx txn = app_.begin("order", patient_);
  stock_.enlist(txn).add("tea", -1);
  std::promise<void> has_timed_out;
  stock_store_.set_fault_hook([&](FakeStore::Step at, const std::string&) {
    if (at != FakeStore::Step::prepared) return;
    exceed_timeout();
    has_timed_out.set_value();
  });

  auto code = std::async(std::launch::async, [&] { return code_of([&] { app_.commit(txn); }); });
  has_timed_out.get_future().get();
  EXPECT_EQ(code.wait_for(20ms), std::future_status::timeout);
  EXPECT_EQ(stock_store_.prepared(), 1u);

  cluster_.start();
  EXPECT_THAT(code.get(), ::testing::StartsWith("VOW-21")) << "the new leader rolls the transaction back";
  stock_store_.set_fault_hook({});
}

TEST_F(CoordinatorTimeout, SagaStartThatMayHaveBeenSentWaitsForItsResult) {
  cluster_.delay(testing::request::start_saga, 24h);
  auto started = std::async(std::launch::async, [&] { return app_.start_saga(waiting_saga); });
  ASSERT_TRUE(eventually([&] { return cluster_.pending_faults() == 0; }));
  exceed_timeout();
  EXPECT_EQ(started.wait_for(200ms), std::future_status::timeout);

  cluster_.start();
  EXPECT_EQ(started.get().state, saga_state::running);
}

}  // namespace
}  // namespace vow::sdk
