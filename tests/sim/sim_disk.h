// A node::Disk in virtual time on top of the real stores. It has one lane for the log and one for snapshots.
// Log jobs submitted while their lane is busy form one batch, as on the real disk thread.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "common/base/random.h"
#include "coordinator/node/disk.h"
#include "tests/sim/world.h"

namespace vow::sim {

class SimDisk final : public node::Disk {
 public:
  using Deliver = std::function<void(node::DiskEvent)>;
  struct Stores {
    storage::LogStore& log;
    storage::SnapshotStore& snapshots;
  };

  // `deliver` receives the completion events, always asynchronously.
  SimDisk(World& world, Random random, Stores stores, Deliver deliver);

  void submit(node::LogJob job) override;
  void submit(node::SnapshotJob job) override;
  void retry_log() override;

  // Multiplies all latencies by `factor`.
  void set_slowness(std::uint64_t factor) { slowness_ = factor; }

  // Delays all completions until `hangs` is cleared.
  void set_hangs(bool hangs);

  [[nodiscard]] bool is_writing_log() const { return log_busy_; }
  [[nodiscard]] bool is_snapshot_busy() const { return snapshot_busy_; }
  // Execute the lane's current job immediately and discard its event, to simulate a crash during the job.
  void force_log_write();
  void force_snapshot_job();
  // Cancels all pending work and events when the process dies.
  void shut_down() { *alive_ = false; }

 private:
  void complete_after(Time latency, void (SimDisk::*complete)());
  void start_log();
  void start_snapshot();
  void finish_log();
  void finish_snapshot();
  void record_coverage(const node::DiskEvent& event);

  World& world_;
  Random random_;
  Stores stores_;
  Deliver deliver_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::uint64_t slowness_ = 1;
  bool hangs_ = false;
  std::vector<void (SimDisk::*)()> overdue_;  // completions delayed by a hang

  std::vector<node::LogJob> waiting_;  // waiting for the current write or for disk space
  std::vector<node::LogJob> running_;
  bool log_busy_ = false;
  bool log_full_ = false;
  std::deque<node::SnapshotJob> snapshot_jobs_;  // the first one is in flight if snapshot_busy_
  bool snapshot_busy_ = false;
};

}  // namespace vow::sim
