// Fixed limits that bound the coordinator's memory use.
#pragma once

#include <cstddef>
#include <cstdint>

namespace vow::limits {

// Payload of one entry. Each loop iteration batches its commands into one entry up to this size.
inline constexpr std::size_t max_entry_bytes = 1u << 20;
// Memory of an entry in the log, apart from its payload.
inline constexpr std::size_t entry_memory_bytes = 128;
// Entries in one append message. A larger entry is sent alone.
inline constexpr std::size_t max_append_bytes = 1u << 20;
inline constexpr std::size_t max_append_entries = 4096;
// Unacknowledged appends to one follower.
inline constexpr std::size_t max_inflight_messages = 64;
inline constexpr std::size_t max_inflight_bytes = 8u << 20;
// Proposed but uncommitted entries. Further proposals are rejected as overloaded.
inline constexpr std::size_t max_uncommitted_bytes = 8u << 20;
// Writes that are not yet durable. Above these limits, a follower drops appends and a leader is overloaded.
inline constexpr std::size_t max_unpersisted_bytes = 4u << 20;
inline constexpr std::size_t max_unpersisted_writes = 16'384;
// Committed entries in one Raft output.
inline constexpr std::size_t max_apply_bytes = 4u << 20;
// Reads waiting for leadership to be confirmed.
inline constexpr std::size_t max_pending_reads = 65'536;
// Commands waiting to be proposed or applied.
inline constexpr std::size_t max_pending_commands = 262'144;
// The highest term that fits in an xid.
inline constexpr std::uint64_t max_term = (1u << 28) - 1;
// Cluster members, including learners.
inline constexpr std::size_t max_members = 15;

// The unit in which snapshots are transferred and checksummed.
inline constexpr std::size_t snapshot_chunk_bytes = 256u << 10;

}  // namespace vow::limits
