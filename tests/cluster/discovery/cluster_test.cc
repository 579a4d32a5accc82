// Tests of a whole cluster over sockets, with real nodes, disks and discovery, and a trivial state machine.
#include <algorithm>
#include <atomic>
#include <filesystem>
#include <future>
#include <thread>

#include <gtest/gtest.h>

#include "coordinator/cluster/discovery/bootstrap.h"
#include "coordinator/node/boot.h"
#include "coordinator/node/disk_thread.h"
#include "coordinator/node/runner.h"
#include "storage/disk/posix_disk.h"
#include "storage/log/sqlite_log_store.h"
#include "storage/raft_snapshot/file_snapshot_store.h"
#include "tests/cluster/peers/host.h"
#include "tests/node/journal_machine.h"
#include "tests/support/eventually.h"
#include "tests/support/temporary_directory.h"

namespace vow::discovery {
namespace {

using namespace std::chrono_literals;

// A node process. Its disk and address outlive it.
class Member {
 public:
  Member(NodeId id, std::uint16_t port, const std::string& directory)
      : id_(id),
        directory_(directory),
        host_({.id = id, .cluster_id = ClusterId(), .port = port, .process_id = ++started}) {
    disk_ = *storage::PosixDisk::open_directory(directory_);
    snapshots_ = *storage::FileSnapshotStore::open_on(*disk_);
  }
  ~Member() {
    host_.service->stop_delivery();
    runner_.stop();
  }

  // Initializes a new disk by bootstrapping, or by joining if `initial` does not list this node.
  void init(const peers::PeerList& initial) {
    const DiscoveryOptions options{.self = id_,
                                   .address = host_.address(),
                                   .initial = initial,
                                   .process_id = id_.value(),
                                   .query_interval_ms = 5,
                                   .log = [](const std::string&) {}};
    const std::atomic<bool> stop = false;
    const auto discovered = ClusterDiscovery(options, *host_.service).wait(stop);
    ASSERT_TRUE(discovered.ok() && discovered->has_value());
    const InitCluster& initial_state = **discovered;
    raft::Configuration configuration;
    if (initial_state.has_initial_members) {
      for (const auto& [node, address] : initial_state.cluster.members) configuration.voters.insert(node);
    }
    ASSERT_TRUE(storage::SqliteLogStore::create(log_location(), identity(initial_state.cluster)).ok());
    ASSERT_TRUE(node::bootstrap(*snapshots_, machine_, configuration).ok());
    cluster = initial_state.cluster;
  }

  void run(const FormedCluster& formed) {
    cluster = formed;
    host_.links->set_cluster_id(ClusterId(cluster.identity.cluster_id));
    log_ = *storage::SqliteLogStore::open(log_location(), identity(cluster));
    auto restored = node::recover(*log_, *snapshots_, machine_);
    ASSERT_TRUE(restored.ok());
    disk_thread_ = std::make_unique<node::DiskThread>(
        *log_, *snapshots_, [this](node::DiskEvent event) { runner_.report(std::move(event)); });
    node::Options options{.raft = {.self = id_}};
    options.snapshot_entries = 20;
    options.log_trailing_entries = 5;
    runner_.start(std::make_unique<node::Node>(
        options, *std::move(restored), node::Node::Dependencies{*host_.links, *disk_thread_, machine_},
        Random(id_.value())));
    host_.service->start_delivery(*host_.links, [this](std::vector<node::PeerMessage> messages) {
      return runner_.post([messages = std::move(messages)](node::Node& node) {
        for (const node::PeerMessage& message : messages) node.receive(message);
      });
    });
    set_membership(cluster);
  }
  // Applies a membership change.
  void set_membership(const FormedCluster& formed) {
    cluster = formed;
    host_.links->set_peers(cluster.members);
    host_.service->set_discovery_response(formed_response(id_, cluster));
  }

  // Runs `query` on the loop and returns its result.
  template <class T>
  T run_on_loop(std::function<T(node::Node&)> query) {
    std::promise<T> response;
    auto future = response.get_future();
    EXPECT_TRUE(runner_.post([&](node::Node& node) { response.set_value(query(node)); }));
    return future.get();
  }
  [[nodiscard]] std::vector<std::string> journal() {
    return run_on_loop<std::vector<std::string>>([this](node::Node&) { return machine_.journal(); });
  }
  [[nodiscard]] bool is_leader() {
    return run_on_loop<bool>([](node::Node& node) { return node.raft().status().ready; });
  }
  peers::PeerHost& host() { return host_; }
  node::Runner& runner() { return runner_; }

  FormedCluster cluster;

 private:
  static inline std::atomic<std::uint64_t> started = 0;

  [[nodiscard]] storage::LogLocation log_location() const { return {*disk_, directory_ + "/", nullptr}; }
  [[nodiscard]] storage::Identity identity(const FormedCluster& formed_cluster) const {
    return {ClusterId(formed_cluster.identity.cluster_id), id_};
  }

  const NodeId id_;
  const std::string directory_;
  peers::PeerHost host_;
  node::JournalMachine machine_;  // used on the loop
  std::unique_ptr<storage::PosixDisk> disk_;
  std::unique_ptr<storage::SqliteLogStore> log_;
  std::unique_ptr<storage::FileSnapshotStore> snapshots_;
  node::Runner runner_{{.tick = 20ms}};
  std::unique_ptr<node::DiskThread> disk_thread_;
};

class PeerCluster : public ::testing::Test {
 protected:
  void SetUp() override {
    peers::PeerList initial;
    for (std::size_t i = 0; i < 3; ++i) {
      add_machine();
      initial.insert(member(i).host().address());
    }
    std::vector<std::thread> starting;
    for (std::size_t i = 0; i < 3; ++i)
      starting.emplace_back([this, i, &initial] { member(i).init(initial); });
    for (std::thread& entry : starting) entry.join();
    for (std::size_t i = 0; i < 3; ++i) ASSERT_EQ(member(i).cluster, member(0).cluster);
    cluster_ = member(0).cluster;
    for (std::size_t i = 0; i < 3; ++i) member(i).run(cluster_);
  }

  // Adds a node with an empty disk that is not yet a member.
  void add_machine() {
    directories_.push_back(std::make_unique<vow::testing::TemporaryDirectory>());
    members_.push_back(std::make_unique<Member>(id(members_.size()), 0, directories_.back()->path()));
    ports_.push_back(members_.back()->host().port);
  }
  static NodeId id(std::size_t i) { return NodeId(100 + i); }
  Member& member(std::size_t i) { return *members_.at(i); }
  void stop(std::size_t i) { members_.at(i).reset(); }
  void restart(std::size_t i) {
    members_.at(i) = std::make_unique<Member>(id(i), ports_.at(i), directories_.at(i)->path());
    member(i).run(cluster_);
  }

  [[nodiscard]] std::size_t leader() {
    const auto end = std::chrono::steady_clock::now() + peers::wait_timeout;
    while (std::chrono::steady_clock::now() < end) {
      for (std::size_t i = 0; i < members_.size(); ++i) {
        if (members_[i] && member(i).is_leader()) return i;
      }
      std::this_thread::yield();
    }
    throw std::runtime_error("no leader was elected");
  }
  // Retries until a leader executes the request. A deposed leader may have executed it too.
  void execute_with_retry(const std::function<void(node::Node&, node::CommandCallback)>& request) {
    while (true) {
      auto result = std::make_shared<std::promise<node::CommandResult>>();
      auto future = result->get_future();
      ASSERT_TRUE(member(leader()).runner().post([&request, result](node::Node& node) {
        request(node, [result](const node::CommandResult& entry) { result->set_value(entry); });
      }));
      ASSERT_EQ(future.wait_for(peers::wait_timeout), std::future_status::ready);
      const node::CommandResult done = future.get();
      if (done.outcome == node::Outcome::applied || done.reject_reason == raft::RejectReason::unchanged)
        return;
    }
  }
  // Submits `count` commands. A retried command may be applied twice.
  void submit(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
      const std::string command = "command " + std::to_string(++submitted_);
      execute_with_retry([&](node::Node& node, node::CommandCallback done) {
        node.submit(Payload(command), std::move(done));
      });
    }
  }
  // Checks that all members applied all commands in the same order.
  void expect_agreement() {
    std::vector<std::string> expected;
    // A recently deposed leader may still claim leadership and lack the last commands.
    ASSERT_TRUE(eventually([&] {
      std::vector<std::string> distinct = expected = member(leader()).journal();
      distinct.erase(std::unique(distinct.begin(), distinct.end()), distinct.end());
      return distinct.size() == submitted_;
    }));
    for (std::size_t i = 0; i < members_.size(); ++i) {
      ASSERT_TRUE(member(i).host().wait([&] { return member(i).journal() == expected; }))
          << "at member " << i;
    }
  }

  std::vector<std::unique_ptr<vow::testing::TemporaryDirectory>> directories_;
  std::vector<std::uint16_t> ports_;
  std::vector<std::unique_ptr<Member>> members_;
  FormedCluster cluster_;
  std::size_t submitted_ = 0;
};

TEST_F(PeerCluster, BootstrapsElectsAndReplicates) {
  EXPECT_EQ(cluster_.identity, derive_identity({id(0), id(1), id(2)}));
  submit(100);
  expect_agreement();
}

TEST_F(PeerCluster, SurvivesLeaderRestart) {
  submit(5);
  const std::size_t first = leader();
  stop(first);
  submit(5);
  EXPECT_NE(leader(), first);
  restart(first);
  submit(5);
  expect_agreement();
}

TEST_F(PeerCluster, SurvivesFullRestart) {
  submit(30);
  for (std::size_t i = 0; i < 3; ++i) stop(i);
  for (std::size_t i = 0; i < 3; ++i) restart(i);
  submit(1);
  expect_agreement();
}

TEST_F(PeerCluster, CatchesUpLaggingMemberWithSnapshot) {
  submit(5);
  const std::size_t lagging = (leader() + 1) % 3;
  const auto last_index =
      member(lagging).run_on_loop<Index>([](node::Node& node) { return node.raft().log().last().index; });
  stop(lagging);
  const auto log_base = [this] {
    return member(leader()).run_on_loop<Index>(
        [](node::Node& node) { return node.raft().log().base().index; });
  };
  // The leader retains the log until the member has been unresponsive for a while.
  for (int i = 0; i < 1'000 && log_base() <= last_index; ++i) submit(20);
  ASSERT_GT(log_base(), last_index) << "the missing entries must be compacted";
  restart(lagging);
  expect_agreement();
}

// The copy has the member's log and vote. It receives no responses, so it keeps starting elections.
TEST_F(PeerCluster, IgnoresCopyOfMemberDisk) {
  submit(5);
  stop(2);
  const vow::testing::TemporaryDirectory copied;
  std::filesystem::copy(directories_[2]->path(), copied.path(), std::filesystem::copy_options::recursive);
  restart(2);
  submit(5);
  expect_agreement();
  Member copy(id(2), 0, copied.path());
  copy.run(cluster_);
  ASSERT_TRUE(copy.host().wait([&] { return copy.host().links->replaced_by().has_value(); }));
  EXPECT_EQ(copy.host().links->replaced_by(), member(2).host().address());
  submit(5);
  expect_agreement();
  EXPECT_LT(copy.journal().size(), submitted_);
  for (std::size_t i = 0; i < 2; ++i) {
    EXPECT_TRUE(member(i).host().wait([&] {
      const machine::Members advertised = member(i).host().links->advertised_addresses();
      return advertised.contains(id(2)) && advertised.at(id(2)).peer == member(2).host().address();
    }));
  }
}

TEST_F(PeerCluster, AddsJoiningNode) {
  submit(100);
  add_machine();
  std::thread joining([this] { member(3).init({member(0).host().address()}); });
  cluster_.members.emplace(id(3), member(3).host().address());
  for (std::size_t i = 0; i < 3; ++i) member(i).set_membership(cluster_);
  raft::Membership target{.voters = {id(0), id(1), id(2)}, .learners = {id(3)}};
  execute_with_retry(
      [&](node::Node& node, node::CommandCallback done) { node.change_membership(target, std::move(done)); });
  joining.join();
  EXPECT_EQ(member(3).cluster, cluster_);
  member(3).run(member(3).cluster);
  submit(10);
  expect_agreement();
}

}  // namespace
}  // namespace vow::discovery
