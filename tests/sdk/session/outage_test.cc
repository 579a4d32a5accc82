// Tests a heavily threaded client, including a 30-second coordinator outage.
#include <atomic>
#include <fstream>
#include <mutex>
#include <set>
#include <sstream>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/sdk/client/fake_resource.h"
#include "tests/sdk/client/fixture.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

class OutageTest : public ClusterFixture {
 protected:
  void move(const run_options& options = {}) {
    client_.run("move", options, [&](tx& txn) {
      stock_.enlist(txn).add("thing", -1);
      orders_.enlist(txn).add("thing", 1);
    });
  }
  // Returns the number of established connections to the cluster's client port.
  int connections() {
    const std::string address = cluster_.addresses()[0];
    const int port = std::stoi(address.substr(address.rfind(':') + 1));
    std::ifstream table("/proc/self/net/tcp");
    int count = 0;
    std::string line;
    std::getline(table, line);
    while (std::getline(table, line)) {
      std::stringstream fields(line);
      std::string number, local, remote, state;
      fields >> number >> local >> remote >> state;
      const bool is_cluster_port = std::stoi(remote.substr(remote.find(':') + 1), nullptr, 16) == port;
      count += is_cluster_port && state == "01" ? 1 : 0;
    }
    return count;
  }
  void expect_moved(int times) {
    EXPECT_TRUE(eventually([&] { return stock_store_.prepared() + order_store_.prepared() == 0; }));
    EXPECT_EQ(stock_store_.stock("thing"), -times);
    EXPECT_EQ(order_store_.stock("thing"), times);
  }

  FakeStore stock_store_;
  FakeStore order_store_;
  client client_{options()};
  FakeResource stock_{client_, "stock-db", stock_store_};
  FakeResource orders_{client_, "orders-db", order_store_};
};

TEST(Outage, ClientWarnsWhileNoCoordinatorResponds) {
  std::atomic<bool> has_warned = false;
  client_options options;
  options.endpoints = {"127.0.0.1:1"};
  options.log = [&](log_level level, std::string_view line) {
    if (level == log_level::warning && line.starts_with("cannot reach the cluster's leader: 127.0.0.1:1")) {
      has_warned = true;
    }
  };

  const client waiting(options);
  EXPECT_TRUE(eventually([&] { return has_warned.load(); }));
}

TEST_F(OutageTest, ThreadsShareFewConnections) {
  move();
  std::atomic<int> peak{0};
  {
    std::vector<std::jthread> threads;
    for (int i = 0; i < 100; ++i) {
      threads.emplace_back([&] {
        for (int nth = 0; nth < 20; ++nth) move({.retry = retry::exponential(20)});
      });
    }
    for (int i = 0; i < 50; ++i) {
      peak = std::max(peak.load(), connections());
      std::this_thread::yield();
    }
  }
  EXPECT_GT(peak, 0);
  EXPECT_LE(peak, 4);
  expect_moved(2'001);
}

TEST_F(OutageTest, CallsResumeOrReportTruthfullyAfterOutage) {
  constexpr auto outage = 30s;
  std::atomic<bool> stopping{false};
  std::atomic<int> long_timeout_moves{0};
  std::atomic<int> long_timeout_errors{0};
  std::atomic<int> committed{0};
  std::mutex mutex;
  std::set<std::string> in_doubt;
  std::set<std::string> codes;

  std::vector<std::jthread> threads;
  for (int i = 0; i < 10; ++i) {
    threads.emplace_back([&] {  // outlasts the outage, as the coordinator_timeout of the fixture does
      while (!stopping) {
        try {
          move({.timeout = 90s, .retry = retry::exponential(50)});
          ++long_timeout_moves;
          ++committed;
        } catch (const error& e) {
          ++long_timeout_errors;
          ADD_FAILURE() << e.what();
        }
      }
    });
    threads.emplace_back([&] {
      while (!stopping) {
        const auto start_time = Clock::now();
        try {
          move({.timeout = 3s, .retry = retry::never(), .outcome_timeout = 2s});
          ++committed;
        } catch (const outcome_unknown& e) {
          const std::lock_guard lock(mutex);
          in_doubt.insert(e.xid());
          codes.insert(e.code());
        } catch (const error& e) {
          EXPECT_EQ(e.outcome(), outcome::rolled_back) << e.what();
          const std::lock_guard lock(mutex);
          codes.insert(e.code());
        }
        EXPECT_LT(Clock::now() - start_time, 15s) << "the timeouts add up to 5 s";
      }
    });
  }
  EXPECT_TRUE(eventually([&] { return committed > 100; }));
  cluster_.stop(0);
  const auto until = Clock::now() + outage;
  std::mutex sleep_mutex;
  std::unique_lock lock(sleep_mutex);
  std::condition_variable().wait_until(lock, until, [] { return false; });
  const int before = long_timeout_moves;
  cluster_.start(0);
  EXPECT_TRUE(eventually([&] { return long_timeout_moves > before + 100; }));
  stopping = true;
  threads.clear();

  EXPECT_EQ(long_timeout_errors, 0);
  EXPECT_TRUE(codes.contains("VOW-5001")) << "no call reported the outage";
  int committed_in_doubt = 0;
  for (const std::string& xid : in_doubt) {
    const outcome resolved = client_.wait_for_outcome(xid, 30s);
    EXPECT_NE(resolved, outcome::unknown) << xid;
    committed_in_doubt += resolved == outcome::committed ? 1 : 0;
  }
  std::printf("%d committed, %zu were in doubt, of which %d committed\n", committed.load(), in_doubt.size(),
              committed_in_doubt);
  expect_moved(committed + committed_in_doubt);
}

}  // namespace
}  // namespace vow::sdk
