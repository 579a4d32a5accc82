// Keeps the history of a node on its disk, on a thread of its own (`vow-history`), and searches it.
//
// What it is told waits in memory for a moment, so that much is written together. If the disk cannot take it, it is lost, and
// searches say when.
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

class Keeper final : public services::History {
 public:
  struct Options {
    std::uint64_t bytes_max = 1u << 30;  // commits may take half of it
    std::uint64_t keep_ms = 30ull * 24 * 3'600 * 1'000;
    std::chrono::milliseconds write_after{1'000};
    std::chrono::milliseconds search_max{
        2'000};  // a longer search is answered with what it has found by then
    std::function<void(const std::string&)> warn = [](const std::string&) {};
  };
  // Answers on `loop`. `disk` and `loop` must outlive it.
  Keeper(Options options, std::unique_ptr<storage::Disk> disk, services::Loop& loop);
  // Writes what it has been told.
  ~Keeper() override;

  void applied(Index entry, std::uint64_t at_ms, const machine::Command& command,
               std::string_view bytes) override;
  void ended(Index entry, const services::RecentSagas::Ended& saga) override;
  void skipped_to(Index entry, std::uint64_t at_ms) override;
  void rolled_back(const services::RecentTransactions::Ended& transaction) override;
  void attempted(const sagas::SagaId& saga, const std::string& name,
                 const wire::AttemptShown& attempt) override;
  void search(const wire::SearchHistory& about, services::HistoryDone done) override;

 private:
  class Worker;
  const std::unique_ptr<Worker> worker_;
};

}  // namespace vow::history
