// The in-memory reference implementation of LogStore, which other implementations must match. Its contents
// survive a simulated crash, as acknowledged writes must.
//
// A write that violates the rules of log_store.h, or that no correct Raft node could issue, fails a check.
#pragma once

#include <deque>

#include "storage/log/log_store.h"

namespace vow::storage {

class MemoryLogStore final : public LogStore {
 public:
  explicit MemoryLogStore(Identity identity) : identity_(identity) {}

  [[nodiscard]] Result<void> write(std::span<const LogWrite> batch) override;
  [[nodiscard]] Result<std::vector<Entry>> read(Index first, std::size_t max_bytes) override;
  [[nodiscard]] LogPosition base() const override { return base_; }
  [[nodiscard]] LogPosition last() const override;
  [[nodiscard]] HardState hard_state() const override { return hard_state_; }
  [[nodiscard]] Identity identity() const override { return identity_; }

  // While the store is full, writes fail with Fault::no_space.
  void set_full(bool full) { full_ = full; }
  // Lets `skip` more writes succeed, then fails one with Fault::failed, which breaks the store until
  // reopen(). As with any failure, the batch may or may not have been stored; `outcome` decides.
  enum class WriteOutcome : std::uint8_t { lost, stored };
  void fail_write(std::uint64_t skip, WriteOutcome outcome) { planned_ = {skip, outcome}; }
  [[nodiscard]] bool is_broken() const { return broken_; }
  // Simulates a restart after a crash.
  void reopen();

 private:
  struct PlannedFailure {
    std::uint64_t skip;
    WriteOutcome outcome;
  };

  // Returns the planned outcome if the current write is the one that must fail.
  std::optional<WriteOutcome> take_planned_failure();
  void apply(const LogWrite& write);
  void restart_at(LogPosition position);
  void truncate_from(Index from);
  void append(const Entry& entry);
  void compact_to(LogPosition position);
  [[nodiscard]] Term term_at(Index index) const;

  Identity identity_;
  HardState hard_state_;
  LogPosition base_;
  std::deque<Entry> entries_;  // contiguous, starting at base_.index + 1
  bool full_ = false;
  bool broken_ = false;
  std::optional<PlannedFailure> planned_;
};

}  // namespace vow::storage
