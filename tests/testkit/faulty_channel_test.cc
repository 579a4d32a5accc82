// Tests that a crashed process sends no requests.
#include "testkit/faulty_channel.h"

#include <gtest/gtest.h>

#include "thrift/gen/client/Coordinator.h"

namespace vow::testing {
namespace {

using namespace std::chrono_literals;
using Kind = rpc::CallFailure::Kind;

// A caller that counts requests and never responds.
struct CountingCaller final : rpc::Caller {
  void call(rpc::CallFrame&, rpc::CallTimeout, rpc::CallCallback) override { ++calls; }
  void call_and_wait(rpc::CallFrame&, rpc::CallTimeout, const rpc::CallCallback&) override { ++calls; }
  int calls = 0;
};

TEST(FaultyChannel, SendsNothingAfterCrash) {
  const auto state = std::make_shared<ClusterState>();
  const auto process = std::make_shared<Process>("shop", state);
  CountingCaller coordinator;
  const auto gate = process->intercept(coordinator);
  state->faults().add(Crash{step::commit, sdk::Edge::before}, {});
  EXPECT_THROW(process->reached(step::commit, sdk::Edge::before, ""), crashed);

  auto& frame = rpc::CallFrame::encode("close_session", wire::Coordinator_close_session_args());
  std::vector<Kind> failures;
  const auto record_failure = [&](const rpc::CallOutcome& outcome) {
    failures.push_back(outcome.failure->kind);
  };
  gate->call(frame, 1s, record_failure);
  gate->call_and_wait(frame, 1s, record_failure);
  EXPECT_EQ(failures, (std::vector<Kind>{Kind::unsent, Kind::unsent}));
  EXPECT_EQ(coordinator.calls, 0);
}

}  // namespace
}  // namespace vow::testing
