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
  enum class Start : std::uint8_t {
    done,
    later,    // a transient disk error
    refused,  // the disk is corrupt
  };
  // Objects shared by all hosts of a run.
  struct Surroundings {
    World& world;
    Network& network;
    SafetyChecker& checker;
    Programs& programs;
  };
  // Called when the node has stopped itself.
  using Stopped = std::function<void(const storage::Error& why)>;

  Host(Surroundings around, NodeId id, Promised& promised, Random random);

  // Initializes a new disk.
  void format(const raft::Configuration& configuration, bool founds);
  [[nodiscard]] Start start();
  // Crashes the process, possibly in the middle of a disk operation in flight.
  void crash(Crash how);
  void pause();
  void resume();
  // Destroys the disk.
  void lose();
  void on_stopped(Stopped stopped) { stopped_ = std::move(stopped); }

  // Runs `action` in the process, immediately or when it resumes. Returns false if there is no process.
  bool call(std::function<void(node::Node&)> what);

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
  [[nodiscard]] storage::LogPosition beginning() const { return beginning_; }
  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool is_alive() const { return state_ == State::running || state_ == State::paused; }
  // Returns true if a bit was flipped, after which the node may stop or fail to start at any time.
  [[nodiscard]] bool is_tainted() const { return tainted_; }
  // Returns true if a flipped bit can explain `error`.
  [[nodiscard]] bool is_explained_by_damage(const storage::Error& error) const;
  [[nodiscard]] const node::Node* node() const { return node_.get(); }
  [[nodiscard]] Program& program() { return *program_; }
  [[nodiscard]] bool leads() const;
  [[nodiscard]] bool is_at_snapshot() const { return disk_ && disk_->is_at_snapshot(); }
  // Returns true while a multi-chunk snapshot is being received.
  [[nodiscard]] bool is_receiving() const { return receiving_; }
  [[nodiscard]] std::uint64_t disk_faults() const;
  [[nodiscard]] Time born() const { return born_; }

 private:
  void send(node::PeerMessage message) override;
  void refused(NodeId from, raft::Objection why) override;
  [[nodiscard]] Start boot();
  [[nodiscard]] ObservedMachine::Observers observers();
  void end_process();
  [[nodiscard]] Start consequence(const storage::Error& error);
  [[nodiscard]] bool lost_unnoticed(const LogImage& found) const;
  [[nodiscard]] bool keeps_promise(const LogImage& found);
  void input(std::function<void(node::Node&)> what);
  void feed(const std::function<void(node::Node&)>& what);
  void disk_event(node::DiskEvent event);
  void note_chunk(const node::PeerMessage& message);
  void schedule_turn();
  void schedule_tick();
  void turn();
  void look();
  [[nodiscard]] NodeView view() const { return {id_, life_, *node_, *program_}; }

  Surroundings around_;
  World& world_;
  const NodeId id_;
  Promised& promised_;
  Random random_;
  const Time born_;
  std::unique_ptr<LogMedium> log_medium_;
  std::unique_ptr<testing::FaultyDisk> snapshot_disk_;
  storage::LogPosition beginning_;
  Index promised_snapshot_;
  bool tainted_ = false;
  bool reads_fail_ = false;
  Crash last_crash_ = Crash::process;
  MachineClock clock_;
  std::uint64_t clock_percent_ = 100;
  std::uint64_t slowness_ = 1;
  bool disk_hangs_ = false;
  Stopped stopped_;

  State state_ = State::down;
  std::uint64_t life_ = 0;
  std::unique_ptr<ImagedLogStore> log_;
  std::unique_ptr<storage::SnapshotStore> snapshots_;
  std::unique_ptr<SimDisk> disk_;
  std::unique_ptr<Program> program_;
  std::unique_ptr<ObservedMachine> machine_;
  std::unique_ptr<node::Node> node_;
  bool turn_scheduled_ = false;
  std::uint64_t looks_ = 0;
  bool log_refused_ = false;
  std::deque<std::function<void(node::Node&)>> held_;                  // inputs queued while paused
  std::optional<std::pair<std::uint64_t, std::uint64_t>> last_chunk_;  // digest and generation
  bool receiving_ = false;
};

}  // namespace vow::sim
