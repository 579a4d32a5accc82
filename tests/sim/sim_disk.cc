#include "tests/sim/sim_disk.h"

#include <iterator>
#include <utility>

namespace vow::sim {

SimDisk::SimDisk(World& world, Random random, Stores stores, Deliver deliver)
    : world_(world), random_(random), stores_(stores), deliver_(std::move(deliver)) {}

void SimDisk::submit(node::LogJob job) {
  waiting_.push_back(std::move(job));
  if (!log_busy_ && !log_full_) start_log();
}

void SimDisk::submit(node::SnapshotJob job) {
  snapshot_jobs_.push_back(std::move(job));
  if (!snapshot_busy_) start_snapshot();
}

void SimDisk::retry_log() {
  if (!log_full_) return;
  log_full_ = false;
  if (!log_busy_) start_log();
}

void SimDisk::set_hangs(bool hangs) {
  hangs_ = hangs;
  if (hangs) return;
  for (const auto complete : std::exchange(overdue_, {})) complete_after(0, complete);
}

void SimDisk::complete_after(Time latency, void (SimDisk::*complete)()) {
  world_.clock.after(latency, [this, complete, alive = alive_] {
    if (!*alive) return;
    if (hangs_)
      overdue_.push_back(complete);
    else
      (this->*complete)();
  });
}

void SimDisk::start_log() {
  log_busy_ = true;
  running_ = std::exchange(waiting_, {});
  if (running_.size() > 1) world_.record_event(Rare::batch_of_writes);
  const DiskOptions& disk = world_.options.disk;
  const Time latency = (disk.min_log + random_.below(disk.log_spread + 1)) * slowness_;
  complete_after(latency, &SimDisk::finish_log);
}

void SimDisk::finish_log() {
  node::DiskEvent event = node::execute(running_, stores_.log);
  log_busy_ = false;
  if (std::holds_alternative<node::LogWritten>(event)) {
    if (!waiting_.empty()) start_log();
  } else if (std::holds_alternative<node::LogFull>(event)) {
    log_full_ = true;
    std::move(waiting_.begin(), waiting_.end(), std::back_inserter(running_));
    waiting_ = std::exchange(running_, {});
  }
  record_coverage(event);
  deliver_(std::move(event));
}

void SimDisk::start_snapshot() {
  snapshot_busy_ = true;
  const DiskOptions& disk = world_.options.disk;
  const Time latency = (disk.min_snapshot + random_.below(disk.snapshot_spread + 1)) * slowness_;
  complete_after(latency, &SimDisk::finish_snapshot);
}

void SimDisk::finish_snapshot() {
  node::SnapshotJob job = std::move(snapshot_jobs_.front());
  snapshot_jobs_.pop_front();
  node::DiskEvent event = node::execute(std::move(job), stores_.snapshots);
  snapshot_busy_ = false;
  if (!snapshot_jobs_.empty()) start_snapshot();
  record_coverage(event);
  deliver_(std::move(event));
}

void SimDisk::record_coverage(const node::DiskEvent& event) {
  if (const auto* saved = std::get_if<node::SnapshotSaved>(&event)) {
    world_.record_event(saved->result ? Rare::snapshot_saved : Rare::snapshot_write_failed);
  }
  if (std::holds_alternative<node::LogFull>(event)) world_.record_event(Rare::disk_full);
}

void SimDisk::force_log_write() { (void)node::execute(running_, stores_.log); }

void SimDisk::force_snapshot_job() {
  (void)node::execute(std::move(snapshot_jobs_.front()), stores_.snapshots);
  snapshot_jobs_.clear();
}

}  // namespace vow::sim
