// Tests a process that stalls while opening a session, as on a suspended machine. Its estimate of the
// leader's clock is then stale.
#include <chrono>
#include <functional>
#include <memory>
#include <utility>

#include <gtest/gtest.h>

#include "participant-sdk/cpp/support/test_hooks.h"
#include "tests/sdk/client/fake_resource.h"

#include "vow/testing.h"

namespace vow::testing {
namespace {

using namespace std::chrono_literals;

// Stalls the caller right after it receives the response to open_session.
class StallingGate final : public sdk::Interceptor {
 public:
  StallingGate(std::unique_ptr<sdk::Interceptor> inner, std::function<void()>& stall)
      : inner_(std::move(inner)), stall_(stall) {}
  void call(rpc::CallFrame& frame, rpc::CallTimeout timeout, rpc::CallCallback done) override {
    inner_->call(frame, timeout, std::move(done));
  }
  void call_and_wait(rpc::CallFrame& frame, rpc::CallTimeout timeout,
                     const rpc::CallCallback& done) override {
    const bool is_open_session = frame.method() == "open_session";
    inner_->call_and_wait(frame, timeout, done);
    if (is_open_session && stall_) std::exchange(stall_, nullptr)();
  }
  void close() override { inner_->close(); }

 private:
  const std::unique_ptr<sdk::Interceptor> inner_;
  std::function<void()>& stall_;
};

// Wraps the test kit's probe and adds a StallingGate.
class StallingProbe final : public sdk::Probe {
 public:
  StallingProbe(std::shared_ptr<sdk::Probe> inner, std::function<void()> stall)
      : inner_(std::move(inner)), stall_(std::move(stall)) {}
  void begin(sdk::ProbeTarget& client) override { inner_->begin(client); }
  void end() override { inner_->end(); }
  void reached(step current, sdk::Edge edge, const std::string& resource_name) override {
    inner_->reached(current, edge, resource_name);
  }
  void check_alive() override { inner_->check_alive(); }
  [[nodiscard]] std::chrono::nanoseconds offset() const override { return inner_->offset(); }
  [[nodiscard]] std::chrono::milliseconds adjust_age(std::chrono::milliseconds age) const override {
    return inner_->adjust_age(age);
  }
  [[nodiscard]] std::unique_ptr<sdk::Interceptor> intercept(rpc::Caller& target) override {
    return std::make_unique<StallingGate>(inner_->intercept(target), stall_);
  }

 private:
  const std::shared_ptr<sdk::Probe> inner_;
  std::function<void()> stall_;  // runs once
};

TEST(StalledClient, ReopensSessionIfClockIsStale) {
  sdk::FakeStore store(sdk::FakeStore::Ages::actual);
  cluster cluster;
  client_options options = cluster.options();
  options.probe = [&, inner = options.probe](const std::string& name) {
    return std::make_shared<StallingProbe>(inner(name), [&] { cluster.advance(1h); });
  };
  client client(options);
  sdk::FakeResource stock(client, "stock-db", store);
  (void)client.begin("wait for a session", {.timeout = 24h});
  int attempts = 0;
  client.run("take", {.timeout = 60s}, [&](tx& txn) {
    ++attempts;
    stock.enlist(txn).add("thing", -1);
  });
  EXPECT_EQ(attempts, 1) << "a new transaction must not start past its deadline";
}

}  // namespace
}  // namespace vow::testing
