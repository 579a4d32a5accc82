// Calls are charged to the budget in bytes, and no connection can hold the budget or the loop.
#include <atomic>
#include <future>

#include <gtest/gtest.h>

#include "tests/api/http/single_node.h"
#include "tests/common/rpc/frames.h"
#include "tests/common/rpc/raw_socket.h"
#include "tests/common/rpc/served.h"

namespace vow::rpc {
namespace {

class OverloadTest : public ::testing::Test {
 protected:
  OverloadTest() {
    served.coordinator.on_commit = [this](const auto&, services::OutcomeCallback done) {
      held.push_back(std::move(done));
    };
    served.start();
  }
  template <class Task>
  void on_loop(Task task) {
    std::promise<void> finished;
    ASSERT_TRUE(served.loop.post([&](auto&) {
      task();
      finished.set_value();
    }));
    finished.get_future().wait();
  }
  // Completes the cancelled commits, as a tick does. Returns the number that still wait.
  std::size_t tick() {
    std::size_t waiting = 0;
    on_loop([&] {
      std::erase_if(held, [](const services::OutcomeCallback& done) {
        if (done.is_cancelled()) done({txn::Verdict::pending});
        return done.is_cancelled();
      });
      waiting = held.size();
    });
    return waiting;
  }
  // Sends a batch of commits that needs about this percentage of the budget.
  void send_commits(Client& client, std::size_t percent) {
    wire::CommitRequest commit;
    commit.xid = sample_vote().xid;
    commit.wait_finished_ms = 3'600'000;
    commit.preparations.assign(160, sample_preparation());
    client.commits(std::vector(percent, commit), 60s, [](const auto&) {});
    ASSERT_TRUE(client.ping({}, 20s).ok());
    ASSERT_TRUE(client.close_session({}, 20s).ok());
  }

  const std::shared_ptr<services::CallBudget> budget = std::make_shared<services::CallBudget>(1'000'000);
  std::vector<services::OutcomeCallback> held;  // loop only
  TestServer served{{}, {.budget = budget}};
};

TEST_F(OverloadTest, ClosingConnectionFreesItsCalls) {
  {
    Channel channel(served.io_loop, ChannelOptions{.port = served.port});
    Client attacker(channel);
    send_commits(attacker, 40);
    EXPECT_EQ(tick(), 40u);
    EXPECT_GT(budget->used_bytes(), 350'000u);
    on_loop([&] { EXPECT_TRUE(held[0].context()->caller->address.starts_with("127.0.0.1:")); });
  }
  EXPECT_TRUE(eventually([&] { return tick() == 0 && budget->used_bytes() == 0; }));
}

TEST_F(OverloadTest, WaitingCallsKeepOnlyHalfOfBudget) {
  send_commits(*served.client, 40);
  send_commits(*served.client, 25);
  EXPECT_EQ(tick(), 40u);
  EXPECT_EQ(budget->overloads().total, 2u) << "the second batch and the call after it";
  EXPECT_EQ(served.client->vote(sample_vote(), 20s)->verdict, wire::Verdict::accepted);
}

TEST_F(OverloadTest, ReservesCapacityForCallsThatFinishWork) {
  ASSERT_TRUE(budget->try_charge(0, "ping", 750'000, services::CallBudget::Share::unlimited));
  EXPECT_EQ(served.client->vote(sample_vote(), 20s)->verdict, wire::Verdict::overloaded);
  wire::OutcomeRequest query;
  query.xid = sample_vote().xid;
  EXPECT_EQ(served.client->outcome(query, 20s)->verdict, wire::Verdict::open);
  EXPECT_EQ(served.client->outcomes(std::vector(1'000, query), 20s)->at(0).verdict, wire::Verdict::overloaded)
      << "each request of a batch counts";
}

TEST(PausedConnection, CancelsItsCallsWhenClientDisconnects) {
  net::ServerOptions options;
  options.max_calls_in_flight = 1;
  std::promise<services::PollCallback> polled;
  TestServer served(options);
  served.coordinator.on_poll = [&](const auto&, const auto& done) { polled.set_value(done); };
  served.start();
  ASSERT_TRUE(RawSocket::connect(served.port).send(poll_frame(1) + poll_frame(2)));
  const services::PollCallback waiting = polled.get_future().get();
  EXPECT_TRUE(eventually([&] { return waiting.is_cancelled(); }));
}

// Responds to list_locks with a list of a given size.
struct LockLister final : testing::ScriptedCoordinator {
  services::Page<wire::LockInfo> list_locks(const wire::ListLocksRequest& request) const override {
    ++calls;
    return {std::vector<wire::LockInfo>(static_cast<std::size_t>(request.limit))};
  }
  const node::Node& node() const override { return single_node.node(); }

  http::SingleNode single_node;
  mutable std::atomic<int> calls = 0;
};

class ExpensiveCallTest : public ::testing::Test {
 protected:
  ExpensiveCallTest() {
    loop.on_iteration_end([this] {
      max_per_iteration = std::max(max_per_iteration, coordinator.calls - calls_before);
      calls_before = coordinator.calls;
    });
    loop.start();
  }
  ~ExpensiveCallTest() override {
    server.stop();
    loop.stop();
  }
  auto list(std::int32_t limit) {
    wire::ListLocksRequest request;
    request.limit = limit;
    return client.list_locks(request, 20s);
  }

  LockLister coordinator;
  testing::ThreadLoop loop{coordinator};
  const std::shared_ptr<services::CallBudget> budget = std::make_shared<services::CallBudget>(4'000'000);
  net::Server server{net::ServerOptions(),
                     std::make_shared<Handler>(HandlerOptions{.budget = budget}, loop, 2)};
  int max_per_iteration = 0;
  int calls_before = 0;
  net::EventLoop io_loop;
  Channel channel{io_loop, ChannelOptions{.port = *server.start()}};
  Client client{channel};
};

TEST_F(ExpensiveCallTest, BuildsOneResponsePerIteration) {
  std::atomic<int> responses = 0;
  for (int i = 0; i < 500; ++i)
    client.list_locks({}, 60s, [&](const auto& response) { responses += response.ok() ? 1 : 0; });
  ASSERT_TRUE(list(1).ok());
  EXPECT_EQ(responses, 500);
  loop.stop();
  EXPECT_EQ(max_per_iteration, 1);
}

TEST_F(ExpensiveCallTest, DropsResponseThatExceedsBudget) {
  ASSERT_TRUE(budget->try_charge(0, "ping", 2'950'000, services::CallBudget::Share::unlimited));
  EXPECT_TRUE(list(100).ok());
  EXPECT_EQ(list(1'000).error().server_error()->code, wire::ErrorCode::overloaded);
}

}  // namespace
}  // namespace vow::rpc
