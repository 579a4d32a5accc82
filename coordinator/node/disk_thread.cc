#include "coordinator/node/disk_thread.h"

#include <iterator>
#include <utility>

#include <pthread.h>

namespace vow::node {

DiskThread::DiskThread(storage::LogStore& log, storage::SnapshotStore& snapshots, Report report)
    : log_(log),
      snapshots_(snapshots),
      report_(std::move(report)),
      log_lane_([this] { run_log_lane(); }),
      snapshot_lane_([this] { run_snapshot_lane(); }) {
  pthread_setname_np(log_lane_.native_handle(), "vow-log");
  pthread_setname_np(snapshot_lane_.native_handle(), "vow-snapshot");
}

DiskThread::~DiskThread() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  log_cv_.notify_one();
  snapshot_cv_.notify_one();

  log_lane_.join();
  snapshot_lane_.join();
}

void DiskThread::submit(LogJob job) {
  {
    const std::lock_guard lock(mutex_);
    log_jobs_.push_back(std::move(job));
  }
  log_cv_.notify_one();
}

void DiskThread::submit(SnapshotJob job) {
  {
    const std::lock_guard lock(mutex_);
    snapshot_jobs_.push_back(std::move(job));
  }
  snapshot_cv_.notify_one();
}

void DiskThread::retry_log() {
  {
    const std::lock_guard lock(mutex_);
    log_full_ = false;
  }
  log_cv_.notify_one();
}

void DiskThread::run_log_lane() {
  std::vector<LogJob> jobs;  // jobs that hit a full disk stay here, ahead of later jobs
  while (true) {
    {
      std::unique_lock lock(mutex_);
      log_cv_.wait(lock, [&] { return closing_ || (!log_full_ && (!jobs.empty() || !log_jobs_.empty())); });
      if (closing_) return;
      std::move(log_jobs_.begin(), log_jobs_.end(), std::back_inserter(jobs));
      log_jobs_.clear();
    }

    DiskEvent event = node::execute(jobs, log_);
    log_syncs_.fetch_add(1, std::memory_order_relaxed);

    // The flag is set before the report, so that it cannot override the retry that follows.
    const bool failed = std::holds_alternative<DiskFailed>(event);
    if (std::holds_alternative<LogFull>(event)) {
      const std::lock_guard lock(mutex_);
      log_full_ = true;
    }
    report_(std::move(event));
    if (failed) return;  // the state of the disk is unknown, so stop writing
  }
}

void DiskThread::run_snapshot_lane() {
  while (true) {
    std::optional<SnapshotJob> job;
    {
      std::unique_lock lock(mutex_);
      snapshot_cv_.wait(lock, [&] { return closing_ || !snapshot_jobs_.empty(); });
      if (closing_) return;
      job = std::move(snapshot_jobs_.front());
      snapshot_jobs_.pop_front();
    }

    report_(node::execute(*std::move(job), snapshots_));
  }
}

}  // namespace vow::node
