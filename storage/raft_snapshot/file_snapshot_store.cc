#include "storage/raft_snapshot/file_snapshot_store.h"

#include <algorithm>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "storage/raft_snapshot/file_snapshot_writer.h"
#include "storage/raft_snapshot/snapshot_names.h"
#include "storage/raft_snapshot/snapshot_scan.h"

namespace vow::storage {

namespace names = snapshot_names;

namespace {

class FileSnapshotReader final : public SnapshotReader {
 public:
  FileSnapshotReader(std::unique_ptr<File> file, SnapshotScan scan, SnapshotMeta meta)
      : file_(std::move(file)), scan_(std::move(scan)), meta_(std::move(meta)) {}

  [[nodiscard]] const SnapshotMeta& meta() const override { return meta_; }

  [[nodiscard]] Result<std::optional<std::string>> next() override {
    if (at_end_) return std::optional<std::string>();
    auto chunk = scan_.next();
    at_end_ = chunk.ok() && !chunk->has_value();
    return chunk;
  }

 private:
  std::unique_ptr<File> file_;
  SnapshotScan scan_;
  SnapshotMeta meta_;
  bool at_end_ = false;
};

bool is_newer(const SnapshotId& id, const std::optional<SnapshotId>& other) {
  return !other || id.position.index > other->position.index;
}

Failure<Error> snapshot_not_found(const SnapshotId& id) {
  return failure(Fault::not_found,
                 fmt::format("snapshot {} is not installed; request the latest one", names::installed(id)));
}

}  // namespace

Result<std::unique_ptr<FileSnapshotStore>> FileSnapshotStore::open_on(Disk& disk) {
  std::unique_ptr<FileSnapshotStore> store(new FileSnapshotStore(disk));
  if (auto status = store->clean_up(); !status.ok()) return Failure{status.error()};
  return store;
}

Result<void> FileSnapshotStore::clean_up() {
  const auto all = disk_.list();
  if (!all.ok()) return Failure{all.error()};

  // Keep the newest installed snapshot, and the newest partial one if it is newer still.
  for (const std::string& name : *all) {
    const auto id = names::parse_installed(name);
    if (id && is_newer(*id, newest_)) newest_ = id;
  }
  std::optional<SnapshotId> resumable = newest_;
  for (const std::string& name : *all) {
    const auto id = names::parse_partial(name);
    if (id && is_newer(*id, resumable)) resumable = id;
  }

  // Make the name of the newest snapshot durable before removing older ones. A crash could otherwise leave no
  // snapshot at all.
  if (newest_) {
    if (auto synced = disk_.sync_directory(); !synced.ok()) return synced;
  }

  for (const std::string& name : *all) {
    const auto installed = names::parse_installed(name);
    const auto partial = names::parse_partial(name);
    const bool is_superseded = (installed && installed != newest_) || (partial && partial != resumable);
    const bool is_temporary = name == names::written_temporary || name == names::received_temporary;
    if (!is_superseded && !is_temporary) continue;
    if (auto removed = disk_.remove(name); !removed.ok()) return removed;
  }
  return {};
}

Result<std::optional<SnapshotMeta>> FileSnapshotStore::latest() {
  if (!newest_) return std::optional<SnapshotMeta>();

  const auto file = open_installed(*newest_);
  if (!file.ok()) return Failure{file.error()};
  auto meta = verify_header_and_footer(**file, *newest_);
  if (!meta.ok()) return Failure{meta.error()};
  return std::optional(std::move(meta).value());
}

Result<std::unique_ptr<SnapshotReader>> FileSnapshotStore::open(const SnapshotId& id) {
  if (id != newest_) return snapshot_not_found(id);

  auto file = open_installed(id);
  if (!file.ok()) return Failure{file.error()};
  auto meta = verify_header_and_footer(**file, id);
  if (!meta.ok()) return Failure{meta.error()};

  auto scan = SnapshotScan::begin(**file, names::installed(id));
  if (!scan.ok()) return Failure{scan.error()};
  return std::unique_ptr<SnapshotReader>(std::make_unique<FileSnapshotReader>(
      std::move(file).value(), std::move(scan).value(), std::move(meta).value()));
}

Result<std::unique_ptr<SnapshotWriter>> FileSnapshotStore::begin(LogPosition position,
                                                                 std::string_view configuration) {
  return FileSnapshotWriter::begin(*this, position, configuration);
}

Result<std::string> FileSnapshotStore::read_raw(const SnapshotId& id, std::uint64_t offset,
                                                std::size_t max_bytes) {
  if (!is_needed(id)) return snapshot_not_found(id);
  const auto file = open_installed(id);
  if (!file.ok()) return Failure{file.error()};

  const std::uint64_t length = offset < id.size ? std::min<std::uint64_t>(max_bytes, id.size - offset) : 0;
  auto bytes = (*file)->read(offset, length);
  if (bytes.ok() && bytes->size() != length) {
    return corruption(
        fmt::format("snapshot file {} is shorter than the size in its name", names::installed(id)));
  }
  return bytes;
}

bool FileSnapshotStore::is_needed(const SnapshotId& id) const {
  return id == newest_ || std::find(retained_.begin(), retained_.end(), id) != retained_.end();
}

void FileSnapshotStore::retain(const std::vector<std::optional<SnapshotId>>& in_transfer) {
  std::vector<SnapshotId> retained;
  for (const auto& requested : in_transfer) {
    const auto& id = requested ? requested : newest_;
    // A snapshot that was already removed cannot be retained.
    if (id && is_needed(*id)) retained.push_back(*id);
  }

  retained_ = std::move(retained);
  remove_outdated();
}

Result<ReceiveProgress> FileSnapshotStore::receive(const SnapshotId& id, std::uint64_t offset,
                                                   std::string_view bytes) {
  auto newer = find_superseding(id);
  if (!newer.ok()) return Failure{newer.error()};
  if (newer->has_value()) return ReceiveProgress{id.size, std::move(newer).value()};

  // Data at any other offset is ignored. The returned progress makes the sender continue at the right one.
  if (auto ready = resume_partial(id); !ready.ok()) return Failure{ready.error()};
  if (offset == partial_->size() && !partial_->is_complete()) {
    if (auto written = partial_->append(bytes); !written.ok()) {
      if (written.error().fault != Fault::no_space) partial_.reset();
      return Failure{written.error()};
    }
  }

  if (partial_->is_complete()) return install_partial();
  return ReceiveProgress{partial_->size(), std::nullopt};
}

Result<std::unique_ptr<File>> FileSnapshotStore::open_installed(const SnapshotId& id) {
  auto file = disk_.open(names::installed(id), Disk::OpenMode::existing);
  if (file.ok() || file.error().fault != Fault::not_found) return file;
  return corruption(
      fmt::format("snapshot file {} is missing: it was removed after installation", names::installed(id)));
}

Result<std::optional<SnapshotMeta>> FileSnapshotStore::find_superseding(const SnapshotId& id) {
  if (is_newer(id, newest_)) return std::optional<SnapshotMeta>();

  const auto file = open_installed(*newest_);
  auto meta = file.ok() ? verify_file(**file, *newest_) : Result<SnapshotMeta>(Failure{file.error()});
  if (meta.ok()) return std::optional(std::move(meta).value());

  // An intact copy of the same snapshot may replace a corrupt file.
  if (meta.error().fault == Fault::corrupt && id == newest_) return std::optional<SnapshotMeta>();
  return Failure{meta.error()};
}

Result<void> FileSnapshotStore::resume_partial(const SnapshotId& id) {
  if (partial_ && partial_->id() == id) return {};
  partial_.reset();

  const auto all = disk_.list();
  if (!all.ok()) return Failure{all.error()};
  for (const std::string& name : *all) {
    const auto other = names::parse_partial(name);
    if (!other || *other == id) continue;
    if (auto removed = disk_.remove(name); !removed.ok()) return removed;
  }

  auto partial = PartialSnapshot::resume(disk_, id);
  if (!partial.ok()) return Failure{partial.error()};
  partial_ = std::move(partial).value();
  return {};
}

Result<ReceiveProgress> FileSnapshotStore::install_partial() {
  const SnapshotId id = partial_->id();
  auto meta = verify_file(partial_->file(), id);
  if (!meta.ok()) {
    drop_partial();
    // The transfer restarts at offset 0.
    if (meta.error().fault == Fault::corrupt) return ReceiveProgress{};
    return Failure{meta.error()};
  }

  // Rename before the sync, so that a file whose sync failed is never resumed.
  PartialSnapshot complete = std::move(*partial_);
  partial_.reset();
  if (auto renamed = disk_.rename(names::partial(id), names::received_temporary); !renamed.ok()) {
    return Failure{renamed.error()};
  }

  if (auto status = install(complete.file(), names::received_temporary, id); !status.ok()) {
    // If this fails, the next open removes the file.
    (void)disk_.remove(names::received_temporary);
    return Failure{status.error()};
  }
  return ReceiveProgress{id.size, std::move(meta).value()};
}

Result<void> FileSnapshotStore::install(File& file, const std::string& temporary, const SnapshotId& id) {
  const std::string name = names::installed(id);
  if (VOW_INJECTED_BUG(snapshot_removes_older_first) && newest_) {
    (void)disk_.remove(names::installed(*newest_));
  }

  // Sync the contents before the rename. A crash could otherwise leave an incomplete file under the final
  // name.
  auto file_synced = VOW_INJECTED_BUG(snapshot_file_not_synced) ? Result<void>() : file.sync();
  if (!file_synced && VOW_INJECTED_BUG(failed_fsync_retried)) file_synced = file.sync();
  if (!file_synced.ok()) return file_synced;

  if (auto renamed = disk_.rename(temporary, name); !renamed.ok()) return renamed;
  auto name_synced = VOW_INJECTED_BUG(snapshot_name_not_synced) ? Result<void>() : disk_.sync_directory();
  if (!name_synced.ok()) {
    // Undo the rename. It may not be durable, so the next process must not consider the file installed. If
    // the name existed before, it can stay, because the previous file was corrupt.
    if (newest_ != id) (void)disk_.rename(name, temporary);
    return name_synced;
  }

  newest_ = id;
  remove_outdated();
  return {};
}

void FileSnapshotStore::remove_outdated() {
  // The latest snapshot is durable, so these removals may fail. The next open retries them.
  if (partial_ && !is_newer(partial_->id(), newest_)) partial_.reset();

  const auto all = disk_.list();
  if (!all.ok()) return;
  for (const std::string& name : *all) {
    const auto installed = names::parse_installed(name);
    const auto partial = names::parse_partial(name);
    const bool is_outdated =
        (installed && !is_needed(*installed)) || (partial && !is_newer(*partial, newest_));
    if (is_outdated) (void)disk_.remove(name);
  }
}

void FileSnapshotStore::drop_partial() {
  const std::string name = names::partial(partial_->id());
  partial_.reset();
  // If this fails, the remaining file is verified before it is resumed.
  (void)disk_.remove(name);
}

}  // namespace vow::storage
