// An implementation of Disk with one thread per lane.
//
// The log lane takes all queued jobs and persists them with one sync, while the next batch accumulates. The
// snapshot lane runs one job at a time. Each lane calls `report` on its own thread, in job order.
//
// Raft limits the outstanding work (limits.h), so both queues are bounded without blocking the event loop.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "coordinator/node/disk.h"

namespace vow::node {

class DiskThread final : public Disk {
 public:
  using Report = std::function<void(DiskEvent)>;

  // The lanes have exclusive use of the stores until the destructor returns.
  DiskThread(storage::LogStore& log, storage::SnapshotStore& snapshots, Report report);
  // Finishes the running jobs and drops the queued ones.
  ~DiskThread() override;
  DiskThread(const DiskThread&) = delete;
  DiskThread& operator=(const DiskThread&) = delete;

  void submit(LogJob job) override;
  void submit(SnapshotJob job) override;
  void retry_log() override;

  // Returns the number of log batches executed, each with at most one sync. Thread-safe.
  [[nodiscard]] std::uint64_t log_syncs() const { return log_syncs_.load(std::memory_order_relaxed); }

 private:
  void run_log_lane();
  void run_snapshot_lane();

  storage::LogStore& log_;
  storage::SnapshotStore& snapshots_;
  const Report report_;

  std::mutex mutex_;  // guards the fields below
  std::condition_variable log_cv_;
  std::condition_variable snapshot_cv_;
  std::vector<LogJob> log_jobs_;
  std::deque<SnapshotJob> snapshot_jobs_;
  bool log_full_ = false;  // set until retry_log() is called
  bool closing_ = false;

  std::atomic<std::uint64_t> log_syncs_{0};
  std::thread log_lane_;
  std::thread snapshot_lane_;
};

}  // namespace vow::node
