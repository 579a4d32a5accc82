// A model of a node's durable log, built from acknowledged writes. It outlives processes and disks, so that
// checkers can tell which node stored which entry.
#pragma once

#include <deque>
#include <span>
#include <vector>

#include "storage/log/log_store.h"

namespace vow::sim {

struct LogImage {
  storage::HardState hard_state;
  storage::LogPosition base;
  std::deque<storage::Entry> entries;

  [[nodiscard]] storage::LogPosition last() const {
    return entries.empty() ? base : entries.back().position();
  }
  // Returns true if the log contains the entry or a snapshot covers it.
  [[nodiscard]] bool contains(storage::LogPosition position) const;
  void apply(const storage::LogWrite& write);
  bool operator==(const LogImage&) const = default;
};

// Reads the whole contents of a store.
[[nodiscard]] storage::Result<LogImage> read_image(storage::LogStore& store);

[[nodiscard]] std::string describe(const LogImage& image);

}  // namespace vow::sim
