// Interface for persisting snapshots of a node's state machine.
//
// A snapshot is a file with a header (position and configuration), chunks with chained checksums, and a
// footer with totals. Installation is atomic: an installed snapshot is complete, verified and durable.
// Installing a snapshot removes older ones. Loading a snapshot that fails its checksums returns
// Fault::corrupt, never wrong data. A peer verifies the snapshots that it receives.
//
// A snapshot is either written from the local state machine (begin) or received as the raw bytes of a peer's
// file (receive). An interrupted transfer can be resumed, even after a restart.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/entry.h"
#include "storage/error.h"

namespace vow::storage {

// Identifies a snapshot file. Files with the same ID are identical.
struct SnapshotId {
  LogPosition position;      // the last entry that the snapshot covers
  std::uint64_t size = 0;    // file size
  std::uint64_t digest = 0;  // checksum of the file
  bool operator==(const SnapshotId&) const = default;
};

struct SnapshotMeta {
  SnapshotId id;
  std::string configuration;  // as of id.position, encoded like the payload of a configuration entry
  bool operator==(const SnapshotMeta&) const = default;
};

// A snapshot being written. Destroying the writer before finish() discards the snapshot.
class SnapshotWriter {
 public:
  virtual ~SnapshotWriter() = default;
  // Appends a chunk of any size.
  [[nodiscard]] virtual Result<void> append(std::string_view chunk) = 0;
  // Syncs the snapshot, installs it atomically, and removes older snapshots.
  [[nodiscard]] virtual Result<SnapshotMeta> finish() = 0;
};

// A reader of an installed snapshot, which returns the chunks as they were written.
class SnapshotReader {
 public:
  virtual ~SnapshotReader() = default;
  [[nodiscard]] virtual const SnapshotMeta& meta() const = 0;
  // Returns the next verified chunk, or nullopt at the end once the totals have been verified.
  [[nodiscard]] virtual Result<std::optional<std::string>> next() = 0;
};

// The progress of receiving a peer's snapshot.
struct ReceiveProgress {
  std::uint64_t offset = 0;  // the offset that the peer should send next
  // Set once the whole file has been received, verified and installed.
  std::optional<SnapshotMeta> installed;
};

class SnapshotStore {
 public:
  virtual ~SnapshotStore() = default;

  // Returns the latest installed snapshot, or nullopt if there has never been one.
  [[nodiscard]] virtual Result<std::optional<SnapshotMeta>> latest() = 0;
  [[nodiscard]] virtual Result<std::unique_ptr<SnapshotReader>> open(const SnapshotId& id) = 0;

  [[nodiscard]] virtual Result<std::unique_ptr<SnapshotWriter>> begin(LogPosition position,
                                                                      std::string_view configuration) = 0;

  // Returns raw bytes of an installed snapshot's file, for a peer. Returns Fault::not_found if the snapshot
  // has been replaced and is not retained.
  [[nodiscard]] virtual Result<std::string> read_raw(const SnapshotId& id, std::uint64_t offset,
                                                     std::size_t max_bytes) = 0;
  // Retains the snapshots that are being sent to peers, even if newer ones are installed, until a later call
  // omits them or the process restarts. nullopt means the current latest snapshot.
  virtual void retain(const std::vector<std::optional<SnapshotId>>& in_transfer) = 0;
  // Stores bytes of a peer's file and returns the next expected offset. Bytes at any other offset are
  // ignored. A new `id` discards the previous partial file. A complete file that fails verification is
  // discarded, and the offset returns to 0. If the snapshot is not newer than latest(), reports latest() as
  // installed.
  [[nodiscard]] virtual Result<ReceiveProgress> receive(const SnapshotId& id, std::uint64_t offset,
                                                        std::string_view bytes) = 0;
};

}  // namespace vow::storage
