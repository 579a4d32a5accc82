// A trivial model of the log, against which every LogStore is compared, and a generator of random histories.
#pragma once

#include <ostream>
#include <vector>

#include "common/base/random.h"
#include "storage/log/log_store.h"

namespace vow::storage {

struct LogModel {
  HardState hard_state;
  LogPosition base;
  std::vector<Entry> entries;

  [[nodiscard]] LogPosition last() const { return entries.empty() ? base : entries.back().position(); }
  void apply(const LogWrite& write);
  bool operator==(const LogModel&) const = default;
};

std::ostream& operator<<(std::ostream& out, const LogModel& model);

// Reads the store's whole content, or returns the first read error.
[[nodiscard]] Result<LogModel> observe(LogStore& store);

// Returns an entry with a unique payload.
[[nodiscard]] Entry entry(std::uint64_t index, std::uint64_t term, std::size_t bytes = 20);

// Returns a random batch that a Raft node in state `from` could write.
[[nodiscard]] std::vector<LogWrite> random_batch(Random& random, LogModel from);

}  // namespace vow::storage
