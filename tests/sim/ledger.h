// Tracks every attempt of every command and checks its response: a rejected command is not in the log, a
// successful one is at the reported position, and none appears twice.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "storage/entry.h"

namespace vow::sim {

class Ledger {
 public:
  [[nodiscard]] std::uint64_t begin() { return next_++; }
  void rejected(std::uint64_t attempt);
  void done(std::uint64_t attempt, storage::LogPosition position);
  // Records that some replica applied the attempt.
  void applied(std::uint64_t attempt, storage::LogPosition position);
  [[nodiscard]] bool was_applied(std::uint64_t attempt) const { return positions_.contains(attempt); }

 private:
  std::uint64_t next_ = 1;
  std::map<std::uint64_t, storage::LogPosition> positions_;
  std::set<std::uint64_t> rejected_;
};

}  // namespace vow::sim
