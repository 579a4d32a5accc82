// Fixed limits that bound the coordinator's memory use.
#pragma once

#include <cstddef>
#include <cstdint>

namespace vow::limits {

// Payload of one entry. Each loop iteration batches its commands into one entry up to this size.
inline constexpr std::size_t entry_bytes_max = 1u << 20;
// Entries in one append message. A larger entry is sent alone.
inline constexpr std::size_t append_bytes_max = 1u << 20;
inline constexpr std::size_t append_entries_max = 4096;
// Unacknowledged appends to one follower.
inline constexpr std::size_t flight_messages_max = 64;
inline constexpr std::size_t flight_bytes_max = 8u << 20;
// Proposed but uncommitted entries. Further proposals are rejected as overloaded.
inline constexpr std::size_t uncommitted_bytes_max = 64u << 20;
// Writes that are not yet durable. Above these limits, a follower drops appends and a leader is overloaded.
inline constexpr std::size_t unpersisted_bytes_max = 64u << 20;
inline constexpr std::size_t unpersisted_writes_max = 16'384;
// Committed entries in one Raft output.
inline constexpr std::size_t apply_bytes_max = 4u << 20;
// Reads waiting for leadership to be confirmed.
inline constexpr std::size_t pending_reads_max = 65'536;
// Commands waiting to be proposed or applied.
inline constexpr std::size_t pending_commands_max = 262'144;
// The highest term that fits in an xid, and the largest accepted lead of a message's term over the local
// term. At one election per second, such a lead takes eleven days to build up.
inline constexpr std::uint64_t term_max = (1u << 28) - 1;
inline constexpr std::uint64_t term_leap_max = 1'000'000;
// Cluster members, including learners.
inline constexpr std::size_t members_max = 15;

// The unit in which snapshots are transferred and checksummed.
inline constexpr std::size_t snapshot_chunk_bytes = 256u << 10;

}  // namespace vow::limits
