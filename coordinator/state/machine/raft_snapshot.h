// Writes the replicated state to a snapshot in chunks, and reads it back (docs/internals/formats/state.md).
//
// The writer reads a frozen view on another thread while the machine keeps applying commands. Freezing costs
// the event loop one pointer per page of decisions.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/state/machine/machine.h"

namespace vow::machine {

class SnapshotWriter {
 public:
  explicit SnapshotWriter(Machine::Frozen frozen);
  // Returns the next chunk, or nothing after the last one.
  [[nodiscard]] std::optional<std::string> next_chunk();

 private:
  Machine::Frozen frozen_;
  std::vector<txn::ForceBranch> forced_;  // unbounded, so not part of the header chunk
  std::vector<txn::ForceOutcome> forced_outcomes_;
  std::vector<const access::Grant*> grants_;
  std::vector<const access::Token*> tokens_;
  std::vector<const registered::Branch*> branches_;
  std::vector<const RememberedResource*> resources_;
  bool header_written_ = false;
  std::array<std::size_t, 14> next_slots_{};  // one for each table
};

class SnapshotReader {
 public:
  explicit SnapshotReader(const txn::DecisionOptions& options)
      : machine_(std::make_unique<Machine>(options)) {}
  // Adds the next chunk to the state. Returns false if it is malformed or inconsistent with earlier chunks.
  [[nodiscard]] bool add_chunk(std::string_view chunk);
  // Returns the memory of the state so far.
  [[nodiscard]] std::size_t state_bytes() const { return machine_->bytes(); }
  // Returns the restored machine. Call it after the last chunk.
  [[nodiscard]] std::unique_ptr<Machine> finish();

 private:
  bool restore_header(std::string_view bytes);
  bool restore_decision(txn::Decision decision);

  std::unique_ptr<Machine> machine_;
  bool has_header_ = false;
  std::vector<std::string> resources_;
  access::AccessTable access_;
};

}  // namespace vow::machine
