// Stores and searches a node's history on a dedicated thread (`vow-history`).
//
// Entries are buffered briefly and written in batches. Entries that cannot be written are dropped, and
// searches report the gap.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "common/base/log_line.h"
#include "coordinator/service/coordinator.h"
#include "coordinator/service/types/history_sink.h"
#include "storage/disk/disk.h"

namespace vow::history {

struct StoreOptions {
  std::uint64_t max_bytes = 1u << 30;          // commits may use half
  std::size_t max_buffered_bytes = 64u << 20;  // further entries are dropped
  std::uint64_t retention_ms = 30ull * 24 * 3'600 * 1'000;
  std::chrono::milliseconds flush_interval{1'000};
  // A search that exceeds this time returns partial results. Concurrent searches share it.
  std::chrono::milliseconds search_timeout{2'000};
  LogSink warn = [](const LogLine&) {};
};

// Search callbacks run on `loop`, which must outlive the store. Destroying the store flushes the buffered
// entries.
[[nodiscard]] std::unique_ptr<services::HistorySink> open_store(StoreOptions options,
                                                                std::unique_ptr<storage::Disk> disk,
                                                                services::Loop& loop);

}  // namespace vow::history
