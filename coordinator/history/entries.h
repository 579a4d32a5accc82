// The entries of the history and their encoding (docs/formats/history.md).
//
// Commits are kept as the commands that the log has, since there are so many of them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "coordinator/service/types/recent_sagas.h"
#include "coordinator/service/types/recent_transactions.h"
#include "thrift/gen/client/client_types.h"

namespace vow::history {

// Numbers are never reused.
enum class Kind : std::uint8_t {
  command = 1,
  rollback = 2,
  saga = 3,     // one that has ended
  attempt = 4,  // at a step
  gap = 5,      // since the time in it, until that of the entry, something may be missing
};

struct Entry {
  Kind kind = Kind::command;
  std::uint64_t at_ms = 0;
  std::string_view bytes;
};

void append(std::string& entries, const Entry& entry);
[[nodiscard]] std::vector<Entry> entries_in(std::string_view entries);

[[nodiscard]] std::string bytes_of(const services::RecentTransactions::Ended& rollback);
[[nodiscard]] std::string bytes_of(const services::RecentSagas::Ended& saga);
[[nodiscard]] std::string bytes_of(const sagas::SagaId& saga, const std::string& name,
                                   const wire::AttemptShown& attempt);
[[nodiscard]] std::string gap_bytes(std::uint64_t from_ms, bool is_lost);

// Returns nothing if the entry is malformed.
[[nodiscard]] std::optional<wire::Gap> decode_gap(const Entry& entry);

// None if it is of a newer program.
using Shown = std::variant<wire::TransactionShown, wire::SagaShown>;
[[nodiscard]] std::optional<Shown> shown(const Entry& entry);

}  // namespace vow::history
