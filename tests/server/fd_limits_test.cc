// Tests of a node that runs out of file descriptors.
#include "coordinator/server/fd_limits.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <mutex>
#include <thread>

#include <gtest/gtest.h>

#include "common/http/client.h"
#include "coordinator/server/config/config.h"
#include "coordinator/server/node_process.h"
#include "tests/support/eventually.h"
#include "tests/support/fd_exhaustion.h"
#include "tests/support/temporary_directory.h"

namespace vow::server {
namespace {

using namespace std::chrono_literals;

TEST(OpenFiles, ReservesDescriptorsByPriority) {
  for (const int max : {64, 256, 1'024, 1'000'000}) {
    const FdThresholds thresholds = fd_thresholds(max);
    EXPECT_GE(thresholds.clients, max / 2);
    EXPECT_LT(thresholds.clients, thresholds.http);
    EXPECT_LT(thresholds.http, thresholds.peers);
    const int outgoing =
        2 * static_cast<int>(max_outgoing_connections(max)) * http::Client::descriptors_per_connection;
    EXPECT_LT(thresholds.peers + outgoing, max - 7) << "reserved for storage";
  }
}

class FdExhaustionTest : public ::testing::Test {
 protected:
  FdExhaustionTest() {
    ServeConfig config = config::resolve({{"node.data", directory_.path(), "this test"}})->config;
    for (Endpoint* endpoint : {&config.client.listen, &config.client.advertise, &config.http.listen,
                               &config.http.advertise, &config.peer.listen, &config.peer.advertise})
      *endpoint = {"127.0.0.1", 0};
    config.raft.snapshot_entries = 10;
    auto started = NodeProcess::start(
        config,
        [this](LogLevel, const std::string& line) {
          const std::lock_guard lock(mutex_);
          lines_.push_back(line);
        },
        stop_);
    EXPECT_TRUE(started.ok()) << (started.ok() ? "" : started.error());
    node_ = *std::move(started);
    EXPECT_TRUE(
        eventually([&] { return on_loop<bool>([](auto& c, const auto& reply) { reply(c.is_leader()); }); }));
  }
  template <class T>
  T on_loop(const std::function<void(services::Coordinator&, std::function<void(T)>)>& query) {
    const auto promise = std::make_shared<std::promise<T>>();
    EXPECT_TRUE(node_->loop().post([=](services::Coordinator& coordinator) {
      query(coordinator, [promise](T value) { promise->set_value(std::move(value)); });
    }));
    return promise->get_future().get();
  }
  txn::Verdict commit_one() {
    return on_loop<txn::Verdict>([](services::Coordinator& coordinator, const auto& reply) {
      const txn::Xid xid = coordinator.transactions().begin(60)->xid;
      const txn::Preparation preparation{*txn::BranchName::parse("a"), txn::Nonce(1)};
      (void)coordinator.transactions().vote({xid, preparation, "stock", txn::VoteKind::prepared, {}, 0});
      coordinator.transactions().commit({xid, {preparation}, 0},
                                        [reply](const txn::Response& response) { reply(response.verdict); });
    });
  }
  int count_lines(const std::string& text) {
    const std::lock_guard lock(mutex_);
    return static_cast<int>(std::count_if(lines_.begin(), lines_.end(), [&](const std::string& line) {
      return line.find(text) != std::string::npos;
    }));
  }

  const testing::TemporaryDirectory directory_;
  const std::atomic<bool> stop_ = false;
  std::mutex mutex_;  // guards lines_
  std::vector<std::string> lines_;
  std::unique_ptr<NodeProcess> node_;
};

TEST_F(FdExhaustionTest, KeepsCommittingAndLogsExhaustionAndRecovery) {
  {
    const testing::ScopedFdExhaustion limit;
    EXPECT_TRUE(eventually([&] {
      EXPECT_EQ(commit_one(), txn::Verdict::committed);
      return count_lines("oo many open files") > 0;
    }));
    EXPECT_EQ(count_lines("oo many open files"), 1) << "once";
  }
  EXPECT_TRUE(eventually([&] {
    EXPECT_EQ(commit_one(), txn::Verdict::committed);
    return count_lines("the disk has recovered") > 0;
  }));
  EXPECT_EQ(count_lines("the disk has recovered"), 1) << "once";
  EXPECT_EQ(node_->stop_reason(), "");
}

}  // namespace
}  // namespace vow::server
