// Encoding of the two record types in the log database. See docs/internals/formats/log.md.
//
// Entries are stored in runs. A run is one row of consecutive entries that were appended together, keyed by
// the last index. One row per batch is much faster than one row per entry.
//
// Each run ends with a checksum, the `chain`, over its bytes and the chain of the previous run. Given the
// last chain, any modified, missing or reordered run is detected. The last chain is stored in the state
// record, which has its own checksum.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "storage/entry.h"
#include "storage/error.h"

namespace vow::storage {

// A stored run, with views into its row.
struct StoredRun {
  Index first;
  Index last;
  std::uint64_t previous = 0;  // the chain of the previous run
  std::uint64_t chain = 0;
  std::string_view entries;  // encoded; verified by the chain
};

// Size limit of a run, which bounds the cost of reading a single entry.
inline constexpr std::size_t max_run_bytes = 64u << 10;

// Returns how many of `entries` fit into the next run, which is at least one.
[[nodiscard]] std::size_t run_length(std::span<const Entry> entries);
struct EncodedRun {
  std::string record;
  std::uint64_t chain = 0;
};
[[nodiscard]] EncodedRun encode_run(std::span<const Entry> entries, std::uint64_t previous);
// Parses a run and verifies its checksum and its key.
[[nodiscard]] Result<StoredRun> parse_run(std::uint64_t key, std::string_view record);
// Decodes the entries of a verified run.
[[nodiscard]] std::vector<Entry> decode_entries(const StoredRun& run);

// The log's metadata, which is rewritten in every commit.
struct LogState {
  Identity identity;
  HardState hard_state;
  LogPosition base;
  LogPosition last;
  std::uint64_t chain = 0;    // checksum of the last run written
  std::uint64_t commits = 0;  // number of commits, including the creation
  Index committed{};          // see LogStore::committed()
  bool operator==(const LogState&) const = default;
};

inline constexpr std::uint32_t log_format_version = 3;

[[nodiscard]] std::string encode_state(const LogState& state);
[[nodiscard]] Result<LogState> decode_state(std::string_view record);

}  // namespace vow::storage
