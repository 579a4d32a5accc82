#include "storage/raft_snapshot/file_snapshot_writer.h"

#include "storage/raft_snapshot/snapshot_names.h"

namespace vow::storage {

namespace format = snapshot_format;

Result<std::unique_ptr<SnapshotWriter>> FileSnapshotWriter::begin(FileSnapshotStore& store,
                                                                  LogPosition position,
                                                                  std::string_view configuration) {
  VOW_CHECK(!store.writing_, "another snapshot is already being written");
  auto file = store.disk_.open(snapshot_names::written_temporary, Disk::OpenMode::create);
  if (!file.ok()) return Failure{file.error()};
  std::unique_ptr<FileSnapshotWriter> writer(
      new FileSnapshotWriter(store, std::move(file).value(), position, configuration));

  // Empty the file, because an earlier writer may have failed to remove it.
  if (auto emptied = writer->file_->truncate(0); !emptied.ok()) return Failure{emptied.error()};
  if (auto written = writer->write(format::encode_header(position, configuration)); !written.ok()) {
    return Failure{written.error()};
  }
  return std::unique_ptr<SnapshotWriter>(std::move(writer));
}

FileSnapshotWriter::FileSnapshotWriter(FileSnapshotStore& store, std::unique_ptr<File> file,
                                       LogPosition position, std::string_view configuration)
    : store_(store), file_(std::move(file)), position_(position), configuration_(configuration) {
  store_.writing_ = true;
}

FileSnapshotWriter::~FileSnapshotWriter() {
  store_.writing_ = false;
  // If this fails, the next open removes the file.
  if (!installed_) (void)store_.disk_.remove(snapshot_names::written_temporary);
}

Result<void> FileSnapshotWriter::append(std::string_view chunk) {
  while (chunk.size() > format::max_content_bytes) {
    auto written = append_record(format::RecordKind::fragment, chunk.substr(0, format::max_content_bytes));
    if (!written.ok()) return written;
    chunk.remove_prefix(format::max_content_bytes);
  }
  return append_record(format::RecordKind::chunk, chunk);
}

Result<void> FileSnapshotWriter::append_record(format::RecordKind kind, std::string_view content) {
  auto written = write(format::encode_chunk(content, checksum_, kind));
  if (!written.ok()) return written;
  ++totals_.chunks;
  totals_.bytes += content.size();
  return maybe_sync();
}

Result<SnapshotMeta> FileSnapshotWriter::finish() {
  auto written = write(format::encode_footer(totals_, checksum_));
  closed_ = true;
  if (!written.ok()) return Failure{written.error()};

  // A snapshot that was received meanwhile may have made this one redundant.
  const SnapshotMeta meta{{position_, size_, checksum_}, configuration_};
  auto newer = store_.find_superseding(meta.id);
  if (!newer.ok()) return Failure{newer.error()};
  if (newer->has_value()) return **newer;

  if (auto status = store_.install(*file_, snapshot_names::written_temporary, meta.id); !status.ok()) {
    return Failure{status.error()};
  }
  installed_ = true;
  return meta;
}

// Syncs incrementally. One large sync at the end would stall log writes on the same disk.
Result<void> FileSnapshotWriter::maybe_sync() {
  if (size_ - synced_ < sync_interval_bytes) return {};
  auto synced = file_->sync();
  closed_ = !synced.ok();
  synced_ = size_;
  return synced;
}

Result<void> FileSnapshotWriter::write(const std::string& record) {
  VOW_CHECK(!closed_, "the snapshot writer has already failed or finished");
  auto written = file_->write(size_, record);
  closed_ = !written.ok();
  if (closed_) return written;

  size_ += record.size();
  checksum_ = format::stored_checksum(record);
  return {};
}

}  // namespace vow::storage
