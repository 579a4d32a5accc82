// The floor: the least that a correct two-phase commit does.
//
// A transaction begins and works in both databases, prepares in both, syncs one decision record, and commits in both.
// That takes eight round trips. The floor has the optimizations that a coordinator has: concurrent decisions share a
// sync (group commit), the log is preallocated, and the two databases prepare and commit in parallel.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "bench/xa/accounts.h"

namespace vow::bench {

// A circular file of decision records. Thread-safe.
class FloorLog {
 public:
  explicit FloorLog(const std::string& path);
  ~FloorLog();
  FloorLog(const FloorLog&) = delete;
  FloorLog& operator=(const FloorLog&) = delete;

  // Returns once the record is durable. The first waiting thread writes and syncs the records of all others.
  void append(const std::string& record);
  [[nodiscard]] std::uint64_t records() const { return durable_; }

 private:
  void write_and_sync(const std::string& bytes);

  const int file_;
  std::size_t offset_ = 0;  // used only by the writing thread
  std::mutex mutex_;        // guards the members below
  std::condition_variable synced_;
  std::string batch_;
  std::uint64_t appended_ = 0;
  std::atomic<std::uint64_t> durable_{0};
  bool is_writing_ = false;
};

class Floor {
 public:
  // Opens two connections per thread. Unless `is_parallel`, a thread waits for one database before it calls the other.
  Floor(Accounts& from, Accounts& to, std::size_t threads, const std::string& dir, bool is_parallel);

  // Returns once both databases have committed.
  void transfer(std::size_t thread, const Work& first, const Work& second);
  // Commits in one database and then in the other, as an application without a coordinator does.
  void transfer_non_atomically(std::size_t thread, const Work& first, const Work& second);
  [[nodiscard]] std::uint64_t log_records() const { return log_.records(); }

 private:
  const bool is_parallel_;
  const bool logs_decisions_;
  FloorLog log_;
  std::vector<std::pair<std::unique_ptr<BareBranch>, std::unique_ptr<BareBranch>>> branches_;
};

}  // namespace vow::bench
