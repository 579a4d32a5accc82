#include "tests/sim/coordinator/process.h"

#include <gtest/gtest.h>

namespace vow::sim::coordinator {
namespace {

class Caller final : public Process {
 public:
  using Process::Process;

  void on_start() override { ++starts; }
  void on_crash() override {}
  void do_after(Time delay, std::function<void()> action) { after(delay, std::move(action)); }
  void send(NodeId to, Time timeout, bool replies) {
    call<int>(
        to, timeout,
        [this, replies](const std::function<void(int)>& reply) {
          ++requests;
          if (replies) reply(42);
        },
        [this](std::optional<int> response) { ++(response ? responses : timeouts); });
  }

  int starts = 0, requests = 0, responses = 0, timeouts = 0;
};

class ProcessTest : public ::testing::Test {
 protected:
  ProcessTest() { process.start(); }
  void advance(Time time) { world.clock.run_until(world.clock.now() + time); }
  void rebuild_wire(const Wire::Options& options) { wire.emplace(world, network, options, Random(3)); }

  World world{draw_options(1), nullptr};
  Network network{world, Random(2)};
  std::optional<Wire> wire{std::in_place, world, network, Wire::Options{}, Random(3)};
  Caller process{world, *wire, NodeId(1'000), "asker", Random(4)};
};

TEST_F(ProcessTest, CrashCancelsTimers) {
  int done = 0;
  process.do_after(second, [&] { ++done; });
  process.crash();
  process.start();
  advance(2 * second);
  EXPECT_EQ(done, 0);
  EXPECT_EQ(process.starts, 2);
}

TEST_F(ProcessTest, PauseDefersTimers) {
  int done = 0;
  process.do_after(second, [&] { ++done; });
  process.pause();
  advance(2 * second);
  EXPECT_EQ(done, 0);
  process.resume();
  EXPECT_EQ(done, 1);
}

TEST_F(ProcessTest, IgnoresDuplicateResponses) {
  rebuild_wire({.loss = 0, .duplication = 1, .late = 0});
  process.send(NodeId(1), second, true);
  advance(5 * second);
  EXPECT_EQ(process.requests, 2);
  EXPECT_EQ(process.responses, 1);
  EXPECT_EQ(process.timeouts, 0);
}

TEST_F(ProcessTest, CallTimesOutOnce) {
  process.send(NodeId(1), second, false);
  advance(5 * second);
  EXPECT_EQ(process.requests, 1);
  EXPECT_EQ(process.responses, 0);
  EXPECT_EQ(process.timeouts, 1);
}

TEST_F(ProcessTest, PartitionBlocksCalls) {
  network.add_partition({{process.id()}, {}, true, true});
  process.send(NodeId(1), second, true);
  advance(5 * second);
  EXPECT_EQ(process.requests, 0);
  EXPECT_EQ(process.timeouts, 1);
}

TEST_F(ProcessTest, IgnoresResponsesFromBeforeCrash) {
  process.send(NodeId(1), second, true);
  process.crash();
  process.start();
  advance(5 * second);
  EXPECT_EQ(process.requests, 1) << "the request is still delivered";
  EXPECT_EQ(process.responses + process.timeouts, 0);
}

}  // namespace
}  // namespace vow::sim::coordinator
