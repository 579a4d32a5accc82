// A single-node cluster in virtual time, with a synchronous in-memory disk.
#pragma once

#include <memory>
#include <new>
#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "coordinator/node/boot.h"
#include "coordinator/service/node_coordinator.h"
#include "storage/log/memory_log_store.h"
#include "storage/raft_snapshot/file_snapshot_store.h"
#include "tests/support/faulty_disk.h"

namespace vow::services {

class SingleNode final : private node::Transport, private node::Disk {
 public:
  static constexpr std::uint32_t cluster_id = 7;
  static constexpr std::uint32_t incarnation = 3;
  static constexpr std::uint64_t memory_budget_bytes = 1u << 30;
  static constexpr std::uint64_t start_ms = 1'700'000'000'000;

  explicit SingleNode(const CoordinatorOptions& options = {}, std::uint32_t cluster_version = 1)
      : options_(options),
        cluster_version_(cluster_version),
        supported_version_(cluster_version),
        snapshots_(*storage::FileSnapshotStore::open_on(disk_)) {
    Replica initial(decisions);
    initial.initialize({cluster_id, incarnation}, {});
    EXPECT_TRUE(node::bootstrap(*snapshots_, initial, configuration()).ok());
    start();
  }

  // Simulates a process restart, which keeps only the disk.
  void restart() {
    coordinator_.reset();
    node_.reset();
    events_.clear();
    start();
  }
  void restart_as_leader() {
    restart();
    run_until_leader();
  }
  // Restarts as a release that supports a later cluster version.
  void upgrade(std::uint32_t supported_version) {
    supported_version_ = supported_version;
    restart_as_leader();
  }
  // Returns the log, which a test may copy and rewind. No test writes enough for a snapshot.
  [[nodiscard]] storage::MemoryLogStore& log() { return log_; }

  // Replaces the disk with one that is restored from a copy of the log, and restarts as the leader. Works once
  // for each node.
  void restore(storage::MemoryLogStore copy) {
    Replica state(decisions);
    ASSERT_TRUE(node::replay_committed(copy, *snapshots_, state).ok());
    restore_from(state);
  }
  // The same without a backup.
  void restore_empty() {
    Replica state(decisions);
    state.substitute_for_backup(cluster_id, now_.wall_ms, {});
    // The restored snapshot must supersede the one of the bootstrap.
    state.applied_to({Index(100), state.machine().applied().term});
    restore_from(state);
  }

  // Advances virtual time in small steps.
  void advance(std::uint64_t ms) {
    for (; ms > 0; ms -= std::min<std::uint64_t>(ms, step_ms)) {
      now_.monotonic_ms += step_ms;
      now_.wall_ms += step_ms;
      coordinator_->wake(now_);
      coordinator_->tick();
      turn();
    }
  }
  void run_until_leader() {
    for (int i = 0; i < 1'000 && !coordinator_->is_leader(); ++i) advance(step_ms);
    ASSERT_TRUE(coordinator_->is_leader());
  }
  // Runs the node until it is idle.
  void turn() {
    do {
      std::vector<node::DiskEvent> events = std::exchange(events_, {});
      for (node::DiskEvent& event : events) node_->disk_event(std::move(event));
      coordinator_->turn();
      if (!disk_available_) break;
    } while (!events_.empty());
    coordinator_->check_invariants();
    node_->check_invariants();
  }
  // Stalls or resumes the disk. Nothing becomes durable during a stall.
  void set_disk_available(bool available) {
    disk_available_ = available;
    if (!available) return;
    for (node::LogJob& job : std::exchange(held_, {})) submit(std::move(job));
    turn();
  }
  // Restarts with a log that is full once the first entry has triggered a snapshot, which hangs.
  void restart_with_hung_snapshots() {
    snapshots_hang_ = true;
    restart();
  }
  void resume_snapshots() {
    snapshots_hang_ = false;
    for (node::SnapshotJob& job : std::exchange(held_snapshots_, {})) submit(std::move(job));
    turn();
  }
  // Makes the encoding of the next snapshot run out of memory.
  void fail_next_snapshot() { fails_next_snapshot_ = true; }
  // Declares an unreachable member. Messages to it are dropped.
  void set_absent(NodeId node) { absent_ = node; }
  void drop_peer_messages() { drops_peer_messages_ = true; }
  void jump_wall_clock(std::int64_t ms) {
    now_.wall_ms = static_cast<std::uint64_t>(static_cast<std::int64_t>(now_.wall_ms) + ms);
  }

  [[nodiscard]] NodeCoordinator& coordinator() { return *coordinator_; }
  [[nodiscard]] node::Node& node() { return *node_; }
  [[nodiscard]] txn::ClockTime now() const { return now_; }

 private:
  static constexpr std::uint64_t step_ms = 50;
  static constexpr NodeId id{1};
  static constexpr txn::DecisionOptions decisions{.grace_period_ms = 1'000};

  struct UnencodableState final : node::StateMachine::Frozen {
    std::optional<std::string> next_chunk() override { throw std::bad_alloc(); }
  };

  [[nodiscard]] raft::Configuration configuration() const {
    return {.voters = {id}, .version = cluster_version_};
  }

  void restore_from(Replica& state) {
    machine::Restore parameters;
    parameters.timestamp_ms = now_.wall_ms;
    parameters.incarnation = incarnation + 1;
    parameters.node = id;
    state.restore_from_backup(parameters);
    (void)node::execute(
        node::SaveSnapshot{state.machine().applied(), raft::encode(configuration()), state.freeze(), {}},
        *snapshots_);
    log_ = storage::MemoryLogStore(log_.identity());
    restart_as_leader();
  }

  void start() {
    replica_ = std::make_unique<Replica>(decisions);
    auto recovered = node::recover(log_, *snapshots_, *replica_);
    ASSERT_TRUE(recovered.ok());
    coordinator_ = std::make_unique<NodeCoordinator>(options_, *replica_, Random(++starts_));
    node::Options options;
    options.raft.self = id;
    options.raft.version = supported_version_;
    options.memory_budget_bytes = memory_budget_bytes;
    if (snapshots_hang_) options.snapshot_entries = options.max_log_bytes = 1;
    node_ = std::make_unique<node::Node>(options, *std::move(recovered),
                                         node::Node::Dependencies{*this, *this, *replica_}, Random(2));
    coordinator_->attach(*node_);
    coordinator_->wake(now_);
  }
  void send(node::PeerMessage message) override {
    EXPECT_TRUE(drops_peer_messages_ || receiver(message) == absent_) << "unexpected peer message";
  }
  void submit(node::LogJob job) override {
    if (!disk_available_) return held_.push_back(std::move(job));
    std::vector<node::LogJob> jobs;
    jobs.push_back(std::move(job));
    events_.push_back(node::execute(jobs, log_));
  }
  void submit(node::SnapshotJob job) override {
    if (snapshots_hang_) return held_snapshots_.push_back(std::move(job));
    auto* const save = std::get_if<node::SaveSnapshot>(&job);
    if (save != nullptr && std::exchange(fails_next_snapshot_, false))
      save->frozen = std::make_unique<UnencodableState>();
    events_.push_back(node::execute(std::move(job), *snapshots_));
  }
  void retry_log() override {}

  CoordinatorOptions options_;
  std::uint32_t cluster_version_;  // of the bootstrap
  std::uint32_t supported_version_;
  txn::ClockTime now_{.monotonic_ms = 5'000, .wall_ms = start_ms};
  storage::MemoryLogStore log_{storage::Identity{ClusterId(cluster_id), id}};
  testing::FaultyDisk disk_{Random(3)};
  std::unique_ptr<storage::FileSnapshotStore> snapshots_;
  std::unique_ptr<Replica> replica_;
  std::unique_ptr<NodeCoordinator> coordinator_;
  std::unique_ptr<node::Node> node_;
  std::vector<node::DiskEvent> events_;
  std::vector<node::LogJob> held_;
  std::vector<node::SnapshotJob> held_snapshots_;
  std::uint64_t starts_ = 0;
  bool disk_available_ = true;
  bool snapshots_hang_ = false;
  bool fails_next_snapshot_ = false;
  bool drops_peer_messages_ = false;
  std::optional<NodeId> absent_;
};

}  // namespace vow::services
