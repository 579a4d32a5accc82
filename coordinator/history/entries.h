// The entries of the history and their encoding (docs/internals/formats/history.md).
//
// Commits are the most frequent entries, so they are stored as the command bytes from the log, without
// re-encoding.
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

// These values are persisted. Never reuse one.
enum class Kind : std::uint8_t {
  command = 1,
  rollback = 2,
  saga = 3,        // a finished saga
  attempt = 4,     // an attempt at a saga step
  gap = 5,         // entries may be missing between the encoded start time and the time of this entry
  registered = 6,  // a finished registered transaction
};

struct Entry {
  Kind kind = Kind::command;
  std::uint64_t timestamp_ms = 0;
  std::string_view bytes;
};

void append(std::string& entries, const Entry& entry);
[[nodiscard]] std::vector<Entry> parse_entries(std::string_view entries);

[[nodiscard]] std::string encode_entry(const services::RecentTransactions::Entry& rollback);
[[nodiscard]] std::string encode_entry(const services::RecentSagas::Finished& saga);
// Omits the data of the branches.
[[nodiscard]] std::string encode_entry(const registered::Transaction& finished);
[[nodiscard]] std::string encode_entry(const sagas::SagaId& saga, const std::string& name,
                                       const wire::AttemptInfo& attempt);
[[nodiscard]] std::string encode_gap(std::uint64_t from_ms, bool is_lost);

// Returns nothing if the entry is malformed.
[[nodiscard]] std::optional<wire::HistoryGap> decode_gap(const Entry& entry);

using EntryInfo = std::variant<wire::TransactionInfo, wire::SagaInfo>;
// Decodes an entry for the API. Returns nullopt for a gap, or if the entry is malformed or from a newer
// version.
[[nodiscard]] std::optional<EntryInfo> decode_entry(const Entry& entry);

}  // namespace vow::history
