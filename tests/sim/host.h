// A simulated machine: disks that outlive processes, and at most one node process.
//
//             start                 pause
//    down ────────────▶ running ◀────────────▶ paused
//     ▲ ◀──────────────────│       resume         │
//     │   crash, disk failed                      │
//     └───────────────────────────────────────────┘
//     └──▶ lost   the disk is wiped or corrupt; the node never returns
//
// Each input schedules a loop iteration shortly afterwards, which processes all inputs received until then.
// Inputs to a paused process are queued until it resumes.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>

#include "coordinator/node/boot.h"
#include "coordinator/node/node.h"
#include "tests/sim/log_medium.h"
#include "tests/sim/machine_clock.h"
#include "tests/sim/network.h"
#include "tests/sim/observed_machine.h"
#include "tests/sim/program.h"
#include "tests/sim/safety_checker.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/world.h"

namespace vow::sim {

class Host final : private node::Transport {
 public:
  enum class State : std::uint8_t { down, running, paused, lost };
  enum class StartResult : std::uint8_t {
    started,
    retry,    // a transient disk error
    corrupt,  // the disk is corrupt
  };
  // Objects shared by all hosts of a run.
  struct Environment {
    World& world;
    Network& network;
    SafetyChecker& checker;
    ProgramFactory& programs;
  };
  // Called when the node has stopped itself.
  using StopHandler = std::function<void(const storage::Error& error)>;

  Host(Environment env, NodeId id, ExpectedLog& expected, Random random);

  // Initializes a new disk.
  void format(const raft::Configuration& configuration, bool is_initial_member);
  // Initializes a new disk with the state of `machine`, whose log starts after `start`.
  void format(const raft::Configuration& configuration, node::StateMachine& machine,
              storage::LogPosition start);
  // Reads the disks of the running process as a restore does. A failed read may break the process's stores.
  [[nodiscard]] storage::Result<node::Replayed> replay_committed(node::StateMachine& machine) {
    return node::replay_committed(*log_, *snapshots_, machine);
  }
  [[nodiscard]] StartResult start();
  // Crashes the process, possibly in the middle of a disk operation in flight.
  void crash(Crash kind);
  void pause();
  void resume();
  // Destroys the disk.
  void lose();
  void on_stopped(StopHandler stopped) { stopped_ = std::move(stopped); }

  // Runs `action` in the process, immediately or when it resumes. Returns false if there is no process.
  bool call(std::function<void(node::Node&)> action);

  // Sets the tick rate, in percent of the nominal rate.
  void set_clock_speed(std::uint64_t percent) { clock_percent_ = percent; }
  void jump_clock(std::uint32_t ticks);
  [[nodiscard]] MachineClock& clock() { return clock_; }
  void set_slowness(std::uint64_t factor);
  // Makes disk operations block without failing, and prevents the process from starting.
  void set_disk_hangs(bool hangs);
  [[nodiscard]] LogMedium& log_medium() { return *log_medium_; }
  [[nodiscard]] testing::FaultyDisk& snapshot_disk() { return *snapshot_disk_; }
  // Ends all disk and clock faults.
  void heal();
  bool flip_bit();
  void set_reads_fail();

  [[nodiscard]] NodeId id() const { return id_; }
  // Returns the position of the initial snapshot.
  [[nodiscard]] storage::LogPosition initial_position() const { return initial_position_; }
  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool is_alive() const { return state_ == State::running || state_ == State::paused; }
  // Returns true if a bit was flipped, after which the node may stop or fail to start at any time.
  [[nodiscard]] bool is_tainted() const { return tainted_; }
  // Returns true if a flipped bit can explain `error`.
  [[nodiscard]] bool is_explained_by_corruption(const storage::Error& error) const;
  [[nodiscard]] const node::Node* node() const { return node_.get(); }
  [[nodiscard]] Program& program() { return *program_; }
  [[nodiscard]] bool is_leader() const;
  [[nodiscard]] bool is_snapshot_busy() const { return disk_ && disk_->is_snapshot_busy(); }
  // Returns true while a multi-chunk snapshot is being received.
  [[nodiscard]] bool is_receiving() const { return receiving_; }
  [[nodiscard]] std::uint64_t disk_faults() const;
  [[nodiscard]] Time created_at() const { return created_at_; }

 private:
  void send(node::PeerMessage message) override;
  void on_rejected(NodeId from, raft::MessageError objection) override;
  [[nodiscard]] StartResult boot();
  [[nodiscard]] ObservedMachine::Observers observers();
  void end_process();
  [[nodiscard]] StartResult classify_start_error(const storage::Error& error);
  [[nodiscard]] bool has_undetectable_loss(const LogImage& found) const;
  [[nodiscard]] bool matches_expected_log(const LogImage& found);
  void input(std::function<void(node::Node&)> action);
  void feed(const std::function<void(node::Node&)>& action);
  void disk_event(node::DiskEvent event);
  void note_chunk(const node::PeerMessage& message);
  void schedule_iteration();
  void tick(node::Node& node);
  void schedule_tick();
  void run_iteration();
  void check_node();
  [[nodiscard]] NodeView view() const { return {id_, generation_, *node_, *program_}; }

  Environment env_;
  World& world_;
  const NodeId id_;
  ExpectedLog& expected_;
  Random random_;
  const Time created_at_;
  std::unique_ptr<LogMedium> log_medium_;
  std::unique_ptr<testing::FaultyDisk> snapshot_disk_;
  storage::LogPosition initial_position_;
  storage::LogPosition announced_;  // the last entry that this process has shown to the checkers
  Index installed_snapshot_;
  bool tainted_ = false;
  bool reads_fail_ = false;
  Crash last_crash_ = Crash::process;
  MachineClock clock_;
  std::uint64_t clock_percent_ = 100;
  std::uint64_t slowness_ = 1;
  bool disk_hangs_ = false;
  StopHandler stopped_;

  State state_ = State::down;
  std::uint64_t generation_ = 0;
  std::unique_ptr<ImagedLogStore> log_;
  std::unique_ptr<storage::SnapshotStore> snapshots_;
  std::unique_ptr<SimDisk> disk_;
  std::unique_ptr<Program> program_;
  std::unique_ptr<ObservedMachine> machine_;
  std::unique_ptr<node::Node> node_;
  bool iteration_scheduled_ = false;
  std::uint64_t check_count_ = 0;
  bool log_full_ = false;
  std::deque<std::function<void(node::Node&)>> paused_inputs_;         // inputs queued while paused
  std::optional<std::pair<std::uint64_t, std::uint64_t>> last_chunk_;  // digest and generation
  bool receiving_ = false;
};

}  // namespace vow::sim
