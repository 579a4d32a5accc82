// Writes a cell's state to a snapshot in pieces, and reads it back. docs/formats/state.md lists the content.
//
// The writer reads a frozen view on another thread while the machine continues. Taking the view costs the
// loop one pointer for each page of decisions, however many decisions there are.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/state/machine/machine.h"

namespace vow::machine {

class SnapshotWriter {
 public:
  explicit SnapshotWriter(Machine::Frozen frozen);
  // The next piece; none at the end.
  [[nodiscard]] std::optional<std::string> next_piece();

 private:
  [[nodiscard]] std::string head() const;
  [[nodiscard]] std::string resets() const;
  [[nodiscard]] std::string decisions();
  [[nodiscard]] std::string bits();

  enum class Next : std::uint8_t { head, resets, decisions, bits, sagas, leases, locks, end };
  Machine::Frozen frozen_;
  std::vector<std::uint32_t> places_;  // each resource's place in the snapshot, which has no gaps
  Next next_ = Next::head;
  std::size_t slot_ = 0;
};

class SnapshotReader {
 public:
  explicit SnapshotReader(const txn::DecisionOptions& options)
      : machine_(std::make_unique<Machine>(options)) {}
  // False if the piece makes no sense.
  [[nodiscard]] bool take(std::string_view piece);
  // The rebuilt machine, once all pieces were taken.
  [[nodiscard]] std::unique_ptr<Machine> finish();

 private:
  bool take_head(std::string_view piece);
  bool take_resets(std::string_view piece);
  bool take_decisions(std::string_view piece);
  bool take_bits(std::string_view piece);
  bool take_sagas(std::string_view piece);

  std::unique_ptr<Machine> machine_;
  bool has_head_ = false;
  std::size_t resources_ = 0;
};

}  // namespace vow::machine
