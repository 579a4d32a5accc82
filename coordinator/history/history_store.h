// Stores and searches a node's history on a dedicated thread (`vow-history`).
//
// Entries are buffered briefly and written in batches. Entries that cannot be written are dropped, and
// searches report the gap.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "coordinator/service/coordinator.h"
#include "coordinator/service/types/history_sink.h"
#include "storage/disk/disk.h"

namespace vow::history {

class HistoryStore final : public services::HistorySink {
 public:
  struct Options {
    std::uint64_t max_bytes = 1u << 30;  // commits may use half
    std::uint64_t retention_ms = 30ull * 24 * 3'600 * 1'000;
    std::chrono::milliseconds flush_interval{1'000};
    // A search that exceeds this time returns partial results.
    std::chrono::milliseconds search_timeout{2'000};
    std::function<void(const std::string&)> warn = [](const std::string&) {};
  };
  // Search callbacks run on `loop`, which must outlive the store.
  HistoryStore(Options options, std::unique_ptr<storage::Disk> disk, services::Loop& loop);
  // Flushes the buffered entries.
  ~HistoryStore() override;

  void applied(Index entry, std::uint64_t at_ms, const machine::Command& command,
               std::string_view bytes) override;
  void ended(Index entry, const services::RecentSagas::Finished& saga) override;
  void skipped_to(Index entry, std::uint64_t at_ms) override;
  void rolled_back(const services::RecentTransactions::Entry& transaction) override;
  void attempted(const sagas::SagaId& saga, const std::string& name,
                 const wire::AttemptInfo& attempt) override;
  void search(const wire::SearchHistoryRequest& request, services::HistoryCallback done) override;

 private:
  class Worker;
  const std::unique_ptr<Worker> worker_;
};

}  // namespace vow::history
