// Finds what Vow has prepared in participants' databases, tells which cell it belongs to, and ends what a
// dead cell has left.
//
// A branch belongs to this cell if its xid says so. Then the cell's own participants end it, sooner or later,
// and this command does not touch it. What another cell has left is touched only if somebody names that cell
// and gives a reason: that cell may be alive elsewhere, and may have decided to commit.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/cli/inspect/database_flags.h"
#include "coordinator/cli/inspect/outcome_query.h"

namespace vow::cli {

struct Orphan {
  ParticipantDatabase* in = nullptr;
  PreparedBranch branch;
  std::uint32_t cell = 0;            // that began its transaction
  std::uint64_t deadline_ms = 0;     // of that
  std::optional<Outcome> outcome{};  // if somebody could be asked
  // It was prepared more than a minute ago, its outcome is final, and nobody has ended it; or its cell is
  // another one, and its deadline is past.
  bool is_left_behind = false;
  // What was done about it, if anything was tried.
  std::string done{};
  bool was_ended = false;
};

// All that is prepared, each preparation once. `cell`: null if there is nobody to ask.
[[nodiscard]] std::vector<Orphan> find_orphans(const Databases& in, CellAsked* cell, std::uint64_t now_ms);
// In words, for the one who reads the list.
[[nodiscard]] std::string standing_of(const Orphan& orphan);

// Rolls back the prepared transactions of the cell `dead` whose deadline is past, and notes for each what was
// done. `cell` is the cell that answers; null if somebody says that there is none. Throws CommandFailed if
// the cell that answers is `dead`.
void end_orphans_of(std::uint32_t dead, const CellAsked* cell, std::vector<Orphan>& all,
                    std::uint64_t now_ms);

}  // namespace vow::cli
