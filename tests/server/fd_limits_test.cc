// Tests of a node that runs out of file descriptors.
#include "coordinator/server/fd_limits.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <mutex>
#include <thread>

#include <gtest/gtest.h>

#include "coordinator/cli/config/config.h"
#include "coordinator/server/node_process.h"
#include "tests/support/eventually.h"
#include "tests/support/fd_exhaustion.h"
#include "tests/support/temporary_directory.h"

namespace vow::server {
namespace {

using namespace std::chrono_literals;

TEST(OpenFiles, ReservesDescriptorsByPriority) {
  for (const int max : {64, 256, 1'024, 1'000'000}) {
    const OpenFilesShares shares = share_open_files(max);
    EXPECT_GE(shares.clients, max / 2);
    EXPECT_LT(shares.clients, shares.http);
    EXPECT_LT(shares.http, shares.peers);
    EXPECT_LT(shares.peers, max - 7) << "reserved for storage";
  }
}

class NodeWithoutFiles : public ::testing::Test {
 protected:
  NodeWithoutFiles() {
    ServeConfig config = cli::resolve({{"node.data", directory_.path(), "this test"}})->config;
    for (Endpoint* endpoint : {&config.client.listen, &config.client.advertise, &config.http.listen,
                               &config.http.advertise, &config.peer.listen, &config.peer.advertise})
      *endpoint = {"127.0.0.1", 0};
    config.log.snapshot_entries = 10;
    auto started = NodeProcess::start(
        config,
        [this](LogLevel, const std::string& line) {
          const std::lock_guard lock(mutex_);
          lines_.push_back(line);
        },
        stop_);
    EXPECT_TRUE(started.ok()) << (started.ok() ? "" : started.error());
    node_ = *std::move(started);
    EXPECT_TRUE(eventually([&] { return on_loop<bool>([](auto& c, auto tell) { tell(c.is_leading()); }); }));
  }
  template <class Answer>
  Answer on_loop(std::function<void(services::Coordinator&, std::function<void(Answer)>)> ask) {
    const auto answer = std::make_shared<std::promise<Answer>>();
    EXPECT_TRUE(node_->loop().post([=](services::Coordinator& coordinator) {
      ask(coordinator, [answer](Answer told) { answer->set_value(std::move(told)); });
    }));
    return answer->get_future().get();
  }
  txn::Verdict commit_one() {
    return on_loop<txn::Verdict>([](services::Coordinator& coordinator, auto tell) {
      const txn::Xid xid = coordinator.transactions().begin(60)->xid;
      const txn::Preparation preparation{*txn::BranchName::from("a"), txn::Nonce(1)};
      (void)coordinator.transactions().vote({xid, preparation, "stock", txn::Ballot::prepared, {}, 0});
      coordinator.transactions().commit({xid, {preparation}, 0},
                                        [tell](const txn::Answer& answer) { tell(answer.verdict); });
    });
  }
  int lines_with(const std::string& words) {
    const std::lock_guard lock(mutex_);
    return static_cast<int>(std::count_if(lines_.begin(), lines_.end(), [&](const std::string& line) {
      return line.find(words) != std::string::npos;
    }));
  }

  const testing::TemporaryDirectory directory_;
  const std::atomic<bool> stop_ = false;
  std::mutex mutex_;  // guards lines_
  std::vector<std::string> lines_;
  std::unique_ptr<NodeProcess> node_;
};

TEST_F(NodeWithoutFiles, KeepsCommittingAndLogsExhaustionAndRecovery) {
  {
    const testing::NoFileLeft limit;
    EXPECT_TRUE(eventually([&] {
      EXPECT_EQ(commit_one(), txn::Verdict::committed);
      return lines_with("oo many open files") > 0;
    }));
    EXPECT_EQ(lines_with("oo many open files"), 1) << "once";
  }
  EXPECT_TRUE(eventually([&] {
    EXPECT_EQ(commit_one(), txn::Verdict::committed);
    return lines_with("the disk has recovered") > 0;
  }));
  EXPECT_EQ(lines_with("the disk has recovered"), 1) << "once";
  EXPECT_EQ(node_->stopped(), "");
}

}  // namespace
}  // namespace vow::server
