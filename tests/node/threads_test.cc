// Tests the node as the server runs it, with real threads for the loop and the disk lanes, and real stores.
#include <atomic>
#include <future>
#include <map>
#include <thread>

#include <gtest/gtest.h>

#include "coordinator/node/boot.h"
#include "coordinator/node/disk_thread.h"
#include "coordinator/node/runner.h"
#include "storage/disk/posix_disk.h"
#include "storage/log/sqlite_log_store.h"
#include "storage/raft_snapshot/file_snapshot_store.h"
#include "tests/node/journal_machine.h"
#include "tests/support/eventually.h"
#include "tests/support/temporary_directory.h"

namespace vow::node {
namespace {

using namespace std::chrono_literals;

constexpr auto test_timeout = 30s;

class Server;
using Servers = std::map<NodeId, std::unique_ptr<Server>>;

// Posts each message to the receiver's loop. The message is lost if that loop's queue is full.
class InProcessTransport final : public Transport {
 public:
  explicit InProcessTransport(Servers& servers) : servers_(servers) {}
  void send(PeerMessage message) override;

 private:
  Servers& servers_;
};

class Server {
 public:
  Server(NodeId id, const raft::Configuration& members, Servers& servers) : transport_(servers) {
    disk_ = *storage::PosixDisk::open_directory(directory_.path());
    const storage::LogLocation place{*disk_, directory_.path() + "/"};
    const storage::Identity identity{ClusterId(1), id};
    EXPECT_TRUE(storage::SqliteLogStore::create(place, identity).ok());
    log_ = *storage::SqliteLogStore::open(place, identity);
    snapshots_ = *storage::FileSnapshotStore::open_on(*disk_);
    EXPECT_TRUE(bootstrap(*snapshots_, machine_, members).ok());
    auto restored = recover(*log_, *snapshots_, machine_);
    lanes_ = std::make_unique<DiskThread>(*log_, *snapshots_,
                                          [this](DiskEvent e) { runner_.report(std::move(e)); });
    Options options{.raft = {.self = id, .election_ticks = 30}};  // avoids spurious elections under load
    options.snapshot_entries = 20;
    options.log_trailing_entries = 5;
    node_ = std::make_unique<Node>(options, *std::move(restored),
                                   Node::Dependencies{transport_, *lanes_, machine_}, Random(id.value()));
  }
  ~Server() { stop(); }

  void start() { runner_.start(std::move(node_)); }
  void stop() { runner_.stop(); }
  Runner& runner() { return runner_; }

  // Runs `function` on the loop and returns its result.
  template <class T>
  T query(std::function<T(Node&)> function) {
    std::promise<T> promise;
    auto future = promise.get_future();
    EXPECT_TRUE(runner_.post([&](Node& node) { promise.set_value(function(node)); }));
    return future.get();
  }
  std::vector<std::string> journal() {
    return query<std::vector<std::string>>([this](Node&) { return machine_.journal(); });
  }

 private:
  vow::testing::TemporaryDirectory directory_;
  JournalMachine machine_;  // accessed only on the loop
  InProcessTransport transport_;
  std::unique_ptr<storage::PosixDisk> disk_;
  std::unique_ptr<storage::SqliteLogStore> log_;
  std::unique_ptr<storage::FileSnapshotStore> snapshots_;
  Runner runner_{{}};
  std::unique_ptr<DiskThread> lanes_;
  std::unique_ptr<Node> node_;
};

void InProcessTransport::send(PeerMessage message) {
  (void)servers_.at(receiver(message))->runner().post([message](Node& node) { node.receive(message); });
}

class Threads : public ::testing::Test {
 protected:
  void SetUp() override {
    const raft::Configuration members{.voters = {NodeId(1), NodeId(2), NodeId(3)}};
    for (const NodeId id : members.voters)
      servers_.emplace(id, std::make_unique<Server>(id, members, servers_));
    for (auto& [id, server] : servers_) server->start();
  }
  void TearDown() override {
    for (auto& [id, server] : servers_) server->stop();
  }

  // Retries until a node accepts the command.
  CommandResult submit(const std::string& command) {
    const auto end = std::chrono::steady_clock::now() + test_timeout;
    while (std::chrono::steady_clock::now() < end) {
      for (auto& [id, server] : servers_) {
        auto result = std::make_shared<std::promise<CommandResult>>();
        auto future = result->get_future();
        if (!server->runner().post([&command, result](Node& node) {
              node.submit(Payload(command), [result](const CommandResult& r) { result->set_value(r); });
            })) {
          continue;
        }
        CommandResult response = future.get();
        if (response.outcome == Outcome::applied) return response;
        EXPECT_EQ(response.outcome, Outcome::rejected)
            << "no fault was injected, so the outcome must be known";
      }
    }
    ADD_FAILURE() << "no node accepted the command";
    return {};
  }

  Server& leader() {
    const auto end = std::chrono::steady_clock::now() + test_timeout;
    while (std::chrono::steady_clock::now() < end) {
      for (auto& [id, server] : servers_) {
        if (server->query<bool>([](Node& node) { return node.raft().status().ready; })) return *server;
      }
    }
    throw std::runtime_error("no leader was elected");
  }

  Servers servers_;
};

TEST_F(Threads, ReplicatesCommandsToAllNodes) {
  std::vector<std::string> expected;
  for (int i = 0; i < 100; ++i) {
    expected.push_back("command " + std::to_string(i));
    EXPECT_EQ(submit(expected.back()).response, std::to_string(i + 1));
  }
  for (auto& [id, owner] : servers_) {
    Server& server = *owner;
    EXPECT_TRUE(eventually([&] { return server.journal() == expected; })) << "at node " << id.value();
    EXPECT_TRUE(eventually(
        [&] { return server.query<bool>([](Node& node) { return node.snapshot().index > Index(0); }); }));
  }
}

TEST_F(Threads, ConcurrentCommandsShareEntries) {
  (void)submit("first");
  Server& server = leader();
  std::atomic<int> done = 0;
  std::promise<void> all_done;
  constexpr int commands = 1000;
  ASSERT_TRUE(server.runner().post([&](Node& node) {
    for (int i = 0; i < commands; ++i) {
      node.submit(Payload("x"), [&](const CommandResult& result) {
        EXPECT_EQ(result.outcome, Outcome::applied);
        if (++done == commands) all_done.set_value();
      });
    }
  }));
  ASSERT_EQ(all_done.get_future().wait_for(test_timeout), std::future_status::ready);
  EXPECT_LT(server.query<Index>([](Node& node) { return node.applied().index; }), Index(50));
  EXPECT_EQ(server.journal().size(), commands + 1U);
}

TEST_F(Threads, EndlessBacklogOfClientDoesNotStopReplication) {
  const auto has_ended = std::make_shared<std::atomic<bool>>(false);
  const auto deadline = std::chrono::steady_clock::now() + test_timeout;
  const auto endless = [has_ended, deadline] {
    if (std::chrono::steady_clock::now() >= deadline) *has_ended = true;
    return TaskProgress{.is_finished = *has_ended};
  };
  ASSERT_TRUE(leader().runner().post_steps({"attacker"}, endless));

  EXPECT_EQ(submit("a command").response, "1");
  EXPECT_FALSE(has_ended->exchange(true));
}

TEST_F(Threads, StoppedRunnerRejectsTasks) {
  Server& server = *servers_.at(NodeId(1));
  server.stop();
  EXPECT_FALSE(server.runner().post([](Node&) { FAIL() << "the task must not run"; }));
}

}  // namespace
}  // namespace vow::node
