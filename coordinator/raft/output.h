// The work that the Raft core hands to its caller.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include "coordinator/raft/message.h"
#include "storage/log/log_store.h"

namespace vow::raft {

// Sequence number of a disk write. Raft::persisted(n) reports that all writes up to n are durable.
using PersistSeq = Number<struct PersistSeqKind>;
// Chosen by the caller of Raft::read().
using ReadId = std::uint64_t;

// A write that must become durable after all earlier writes. It carries the messages that depend on it, so
// that they cannot be sent too early.
struct Persist {
  PersistSeq seq;
  storage::LogWrite write;
  std::vector<Message> send_after;
};

enum class Role : std::uint8_t { follower, pre_candidate, candidate, leader };

struct Leadership {
  Role role = Role::follower;
  Term term;
  NodeId leader;  // 0 if unknown
  bool operator==(const Leadership&) const = default;
};

struct ReadReady {
  ReadId id = 0;
  Index index;  // the read may be served once this index is applied
};

// The caller must process the fields in declaration order, except that `send` may come first or last.
struct Output {
  std::vector<Message> send;
  std::optional<Persist> persist;
  // A received snapshot replaced the state. It must be loaded before `committed` is applied.
  std::optional<LogPosition> install;
  // Locally durable entries to apply in order. Each is returned exactly once per process lifetime.
  std::vector<Entry> committed;
  std::vector<ReadReady> reads;
  // Reads that were not confirmed because leadership was lost.
  std::vector<ReadId> reads_failed;
  // Followers that need compacted entries. The caller sends each a snapshot, then calls snapshot_sent() or
  // snapshot_failed().
  std::vector<NodeId> snapshot_needed;
  // Set if the role, term or leader changed.
  std::optional<Leadership> leadership;

  [[nodiscard]] bool empty() const {
    return send.empty() && !persist && !install && committed.empty() && reads.empty() &&
           reads_failed.empty() && snapshot_needed.empty() && !leadership;
  }
};

}  // namespace vow::raft
