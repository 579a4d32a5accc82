// A MemoryLogStore with injected faults. Its contents survive a simulated crash, as acknowledged writes must.
#pragma once

#include <optional>

#include "storage/log/memory_log_store.h"

namespace vow::storage {

class FaultyLogStore final : public MemoryLogStore {
 public:
  using MemoryLogStore::MemoryLogStore;

  [[nodiscard]] Result<void> write(std::span<const LogWrite> batch) override {
    if (broken_) return broken_failure();
    if (full_) return failure(Fault::no_space, "the in-memory log is full");
    if (!planned_ || planned_->skip-- > 0) return MemoryLogStore::write(batch);
    if (planned_->outcome == WriteOutcome::stored) static_cast<void>(MemoryLogStore::write(batch));
    broken_ = true;
    return broken_failure();
  }
  [[nodiscard]] Result<std::vector<Entry>> read(Index first, std::size_t max_bytes) override {
    if (broken_) return broken_failure();
    return MemoryLogStore::read(first, max_bytes);
  }

  // While the store is full, writes fail with Fault::no_space.
  void set_full(bool full) { full_ = full; }
  // Lets `skip` more writes succeed, then fails one with Fault::failed, which breaks the store until
  // reopen(). As with any failure, the batch may or may not have been stored; `outcome` decides.
  enum class WriteOutcome : std::uint8_t { lost, stored };
  void fail_write(std::uint64_t skip, WriteOutcome outcome) { planned_ = {skip, outcome}; }
  [[nodiscard]] bool is_broken() const { return broken_; }
  // Simulates a restart after a crash.
  void reopen() {
    broken_ = false;
    planned_.reset();
  }

 private:
  struct PlannedFailure {
    std::uint64_t skip;
    WriteOutcome outcome;
  };

  static Failure<Error> broken_failure() {
    return failure(Fault::failed, "the in-memory log is unusable after a failed write; reopen it");
  }

  bool full_ = false;
  bool broken_ = false;
  std::optional<PlannedFailure> planned_;
};

}  // namespace vow::storage
