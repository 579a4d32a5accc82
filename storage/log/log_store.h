// Interface for persisting a node's log and vote.
//
// Durability contract:
// 1. write() is atomic. After a crash, either the whole batch is present or none of it.
// 2. A batch is guaranteed to survive kill -9 and power loss once write() has returned success.
// 3. Batches become durable in the order in which they were written.
// 4. An acknowledged batch is never dropped silently. If the files no longer contain it (a flipped bit, a
//    lost page, a truncated file), opening the store or reading the entry fails with Fault::corrupt. Only an
//    unacknowledged batch may be missing after a crash.
// 5. A write that fails with Fault::no_space changes nothing and may be retried. After any other failure,
//    every later call fails. In particular, a failed sync is never retried, because the kernel may have
//    dropped the dirty pages and would then report success.
//
// A store is not thread-safe, and a lock restricts it to one process.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "storage/entry.h"
#include "storage/error.h"

namespace vow::storage {

// One step of a batch. The fields are applied in declaration order.
struct LogWrite {
  std::optional<HardState> hard_state = {};
  // Removes all entries and restarts the log after this position, because a snapshot was received.
  std::optional<LogPosition> restart_at = {};
  // Removes this entry and all later ones, which conflict with a newer leader's log.
  std::optional<Index> truncate_from = {};
  // Entries to append. The first must directly follow the last stored entry.
  std::vector<Entry> entries = {};
  // Removes this entry and all earlier ones, which a snapshot covers. The position must be in the log.
  std::optional<LogPosition> compact_to = {};
  // Raises committed(). After this write, the log's entries up to this index must be committed ones.
  Index committed = {};
};

class LogStore {
 public:
  virtual ~LogStore() = default;

  // Applies the writes in order and makes them durable with a single sync.
  [[nodiscard]] virtual Result<void> write(std::span<const LogWrite> batch) = 0;

  // Returns verified entries starting at `first`, which must be above base(). Their payloads total at most
  // `max_bytes`, but at least one entry is returned unless `first` is beyond the end of the log.
  [[nodiscard]] virtual Result<std::vector<Entry>> read(Index first, std::size_t max_bytes) = 0;

  // Returns the position that precedes the first entry: {0, 0}, or the last compaction or restart point.
  [[nodiscard]] virtual LogPosition base() const = 0;
  // Returns the position of the last entry, or base() if the log is empty.
  [[nodiscard]] virtual LogPosition last() const = 0;
  [[nodiscard]] virtual HardState hard_state() const = 0;
  // Returns a lower bound of the commit index. Raft does not need it; a restore applies the entries up to it.
  [[nodiscard]] virtual Index committed() const = 0;
  [[nodiscard]] virtual Identity identity() const = 0;
};

}  // namespace vow::storage
