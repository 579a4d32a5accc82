// The in-memory reference implementation of LogStore, which other implementations must match.
//
// A write that violates the rules of log_store.h, or that no correct Raft node could issue, fails a check.
#pragma once

#include <deque>

#include "storage/log/log_store.h"

namespace vow::storage {

class MemoryLogStore : public LogStore {
 public:
  explicit MemoryLogStore(Identity identity) : identity_(identity) {}

  [[nodiscard]] Result<void> write(std::span<const LogWrite> batch) override;
  [[nodiscard]] Result<std::vector<Entry>> read(Index first, std::size_t max_bytes) override;
  [[nodiscard]] LogPosition base() const override { return base_; }
  [[nodiscard]] LogPosition last() const override;
  [[nodiscard]] HardState hard_state() const override { return hard_state_; }
  [[nodiscard]] Index committed() const override { return committed_; }
  [[nodiscard]] Identity identity() const override { return identity_; }

 private:
  void apply(const LogWrite& write);
  void restart_at(LogPosition position);
  void truncate_from(Index from);
  void append(const Entry& entry);
  void compact_to(LogPosition position);
  [[nodiscard]] Term term_at(Index index) const;

  Identity identity_;
  HardState hard_state_;
  Index committed_;
  LogPosition base_;
  std::deque<Entry> entries_;  // contiguous, starting at base_.index + 1
};

}  // namespace vow::storage
