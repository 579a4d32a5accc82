// Encoding of snapshot files, as specified in docs/internals/formats/raft-snapshot.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/raft_snapshot/snapshot_store.h"

namespace vow::storage::snapshot_format {

inline constexpr std::uint32_t version = 2;

inline constexpr std::size_t preamble_bytes = 16;
inline constexpr std::size_t header_fixed_bytes = 20;  // position and configuration length
inline constexpr std::size_t frame_bytes = 5;          // kind and length of a chunk
inline constexpr std::size_t checksum_bytes = 8;
inline constexpr std::size_t footer_bytes = 25;
// Larger lengths indicate corruption and are rejected before memory is allocated.
inline constexpr std::size_t max_configuration_bytes = 1u << 20;
inline constexpr std::size_t max_content_bytes = 16u << 20;  // of one record; a larger chunk has fragments

// These values are persisted and must never be reused.
enum class RecordKind : std::uint8_t {
  chunk = 1,
  footer = 2,
  fragment = 3,  // a part of a chunk, which continues in the next record
};

struct Totals {
  std::uint64_t chunks = 0;  // including fragments
  std::uint64_t bytes = 0;   // total size of the chunk contents
  bool operator==(const Totals&) const = default;
};

// Each record ends with a checksum that is seeded with the previous record's checksum.
[[nodiscard]] std::string encode_header(LogPosition position, std::string_view configuration);
[[nodiscard]] std::string encode_chunk(std::string_view content, std::uint64_t seed,
                                       RecordKind kind = RecordKind::chunk);
[[nodiscard]] std::string encode_footer(const Totals& totals, std::uint64_t seed);

// Returns the checksum at the end of a record.
[[nodiscard]] std::uint64_t stored_checksum(std::string_view record);
// Returns true if the record's checksum matches its bytes and the seed.
[[nodiscard]] bool is_intact(std::string_view record, std::uint64_t seed);
// Returns the seed of the header's checksum.
[[nodiscard]] std::uint64_t preamble_seed(std::string_view preamble);

// Returns the format version, or nullopt if the preamble is invalid.
[[nodiscard]] std::optional<std::uint32_t> decode_preamble(std::string_view preamble);
// Returns the totals of a record whose checksum was verified, or nullopt if the record is not a footer.
[[nodiscard]] std::optional<Totals> decode_footer(std::string_view footer);

}  // namespace vow::storage::snapshot_format
