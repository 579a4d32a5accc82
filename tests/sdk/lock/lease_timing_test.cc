// Tests that the SDK counts a lease from the request, not from the response. Counting from the response would let a
// holder believe in its lock after the leader has granted it to another process.
#include <atomic>

#include <gtest/gtest.h>

#include "participant-sdk/cpp/support/test_hooks.h"
#include "tests/support/eventually.h"

#include "vow/testing.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::seconds lease_ttl = 400s;
constexpr std::chrono::seconds response_delay = 50s;

// Controls one client's clock. The first response to `slow_method` takes `response_delay` of virtual time. Other
// renewals get no response, so that they cannot extend the lease.
class SlowResponseProbe final : public Probe {
 public:
  explicit SlowResponseProbe(std::string slow_method) : slow_method_(std::move(slow_method)) {}

  void advance(std::chrono::seconds time) {
    ahead_s_ += time.count();
    client_->time_jumped();
  }
  [[nodiscard]] int renewals() const { return renewals_; }

  void begin(ProbeTarget& client) override { client_ = &client; }
  void end() override {}
  void reached(step, Edge, const std::string&) override {}
  void check_alive() override {}
  [[nodiscard]] std::chrono::nanoseconds offset() const override { return std::chrono::seconds(ahead_s_); }
  [[nodiscard]] std::chrono::milliseconds adjust_age(std::chrono::milliseconds age) const override {
    return age;
  }
  [[nodiscard]] std::unique_ptr<Interceptor> intercept(rpc::Caller& target) override {
    return std::make_unique<SlowGate>(*this, target);
  }

 private:
  class SlowGate final : public Interceptor {
   public:
    SlowGate(SlowResponseProbe& probe, rpc::Caller& target) : probe_(probe), target_(target) {}

    void call(rpc::CallFrame& frame, rpc::CallTimeout timeout, rpc::CallCallback done) override {
      const bool is_renewal = frame.method() == "renew_lease";
      if (is_renewal) ++probe_.renewals_;
      if (frame.method() == probe_.slow_method_ && !probe_.has_delayed_.exchange(true)) {
        target_.call(frame, timeout,
                     [&probe = probe_, done = std::move(done)](const rpc::CallOutcome& outcome) {
                       probe.ahead_s_ += response_delay.count();
                       done(outcome);
                     });
      } else if (!is_renewal) {
        target_.call(frame, timeout, std::move(done));
      }
    }
    void call_and_wait(rpc::CallFrame& frame, rpc::CallTimeout timeout,
                       const rpc::CallCallback& done) override {
      target_.call_and_wait(frame, timeout, done);
    }
    void close() override {}

   private:
    SlowResponseProbe& probe_;
    rpc::Caller& target_;
  };

  const std::string slow_method_;
  ProbeTarget* client_ = nullptr;
  std::atomic<std::int64_t> ahead_s_{0};
  std::atomic<int> renewals_{0};
  std::atomic<bool> has_delayed_{false};
};

class LeaseTiming : public ::testing::Test {
 protected:
  client_options with_slow(const std::string& method) {
    probe_ = std::make_shared<SlowResponseProbe>(method);
    client_options options = cluster_.options();
    options.lease_ttl = lease_ttl;
    options.call_timeout = 30s;
    options.probe = [this](const std::string&) { return probe_; };
    return options;
  }
  // Expects the lock to be lost after `time`. The machine's clock runs too, hence the slack before the boundary.
  void expect_lost_after(const lock& held, std::chrono::seconds time) {
    constexpr std::chrono::seconds slack = 20s;
    probe_->advance(time - slack);
    EXPECT_TRUE(held.is_held());
    probe_->advance(slack);
    ASSERT_FALSE(held.is_held());
    EXPECT_TRUE(eventually([&] { return held.lost().stop_requested(); }));
  }

  testing::cluster cluster_;
  std::shared_ptr<SlowResponseProbe> probe_;
};

TEST_F(LeaseTiming, CountsNewLeaseFromRequest) {
  client holder(with_slow("open_lease"));
  const lock held = holder.lock("job", {.wait = 1h});
  ASSERT_EQ(probe_->offset(), response_delay);
  expect_lost_after(held, lease_ttl - response_delay);
}

TEST_F(LeaseTiming, RenewsAfterFifthOfTtlAndCountsFromRequest) {
  constexpr std::chrono::seconds interval = lease_ttl / 5;
  client holder(with_slow("renew_lease"));
  const lock held = holder.lock("job");
  probe_->advance(interval);
  ASSERT_TRUE(eventually([&] { return probe_->offset() == interval + response_delay; }));

  // The second renewal shows that the response to the first one has been processed.
  probe_->advance(interval - response_delay);
  ASSERT_TRUE(eventually([&] { return probe_->renewals() == 2; }));
  expect_lost_after(held, lease_ttl - interval);
}

}  // namespace
}  // namespace vow::sdk
