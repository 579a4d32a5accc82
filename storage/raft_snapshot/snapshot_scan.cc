#include "storage/raft_snapshot/snapshot_scan.h"

#include <fmt/format.h>

#include "common/base/bytes.h"
#include "storage/raft_snapshot/snapshot_names.h"

namespace vow::storage {

namespace format = snapshot_format;

namespace {

Failure<Error> corrupt_snapshot(std::string_view name, std::uint64_t offset, std::string_view reason) {
  return corruption(fmt::format("snapshot file {} is corrupt at byte {}: {}", name, offset, reason));
}

Failure<Error> id_mismatch(const SnapshotId& id) {
  return corrupt_snapshot(snapshot_names::installed(id), 0,
                          "the size, position or digest does not match the file name");
}

}  // namespace

Result<SnapshotScan> SnapshotScan::begin(File& file, std::string name) {
  SnapshotScan scan(file, std::move(name));
  const auto size = file.size();
  if (!size.ok()) return Failure{size.error()};
  scan.size_ = *size;
  if (auto header = scan.read_header(); !header.ok()) return Failure{header.error()};
  return scan;
}

Result<void> SnapshotScan::read_header() {
  const auto fixed = peek(format::preamble_bytes + format::header_fixed_bytes);
  if (!fixed.ok()) return Failure{fixed.error()};

  const std::string preamble = fixed->substr(0, format::preamble_bytes);
  const auto version = format::decode_preamble(preamble);
  if (!version) return corruption_here("not a snapshot: invalid preamble");
  if (*version != format::version) {
    return failure(Fault::wrong_version,
                   fmt::format("snapshot file {} has format version {}, but this version of Vow supports {}; "
                               "run the version that wrote it, or a later one",
                               name_, *version, format::version));
  }

  // The checksum is not verified yet, so bound the length before reading that many bytes.
  ByteReader numbers(std::string_view(*fixed).substr(format::preamble_bytes));
  LogPosition log_position;
  log_position.index = Index(numbers.u64());
  log_position.term = Term(numbers.u64());
  const std::uint32_t configuration_bytes = numbers.u32();
  if (configuration_bytes > format::max_configuration_bytes) {
    return corruption_here("the configuration is too long");
  }

  const auto header = peek(fixed->size() + configuration_bytes + format::checksum_bytes);
  if (!header.ok()) return Failure{header.error()};
  const std::string_view record = std::string_view(*header).substr(format::preamble_bytes);
  if (!format::is_intact(record, format::preamble_seed(preamble))) {
    return corruption_here("header checksum mismatch");
  }

  accept(*header);
  log_position_ = log_position;
  configuration_ = header->substr(fixed->size(), configuration_bytes);
  return {};
}

Result<std::optional<std::string>> SnapshotScan::next() {
  std::string chunk;
  while (true) {
    const auto frame = peek(format::frame_bytes);
    if (!frame.ok()) return Failure{frame.error()};

    const auto kind = static_cast<format::RecordKind>(frame->front());
    if (kind == format::RecordKind::footer) {
      if (!chunk.empty()) return corruption_here("the last chunk is incomplete");
      if (auto footer = read_footer(); !footer.ok()) return Failure{footer.error()};
      return std::optional<std::string>();
    }
    if (kind != format::RecordKind::chunk && kind != format::RecordKind::fragment)
      return corruption_here("unknown record kind");

    const auto content = read_chunk(*frame);
    if (!content.ok()) return Failure{content.error()};
    chunk += *content;
    if (kind == format::RecordKind::chunk) return std::optional(std::move(chunk));
  }
}

Result<std::string> SnapshotScan::read_chunk(const std::string& frame) {
  const std::uint32_t length = ByteReader(std::string_view(frame).substr(1)).u32();
  if (length > format::max_content_bytes) return corruption_here("a chunk is too long");
  const auto record = peek(format::frame_bytes + length + format::checksum_bytes);
  if (!record.ok()) return Failure{record.error()};
  if (!format::is_intact(*record, checksum_)) return corruption_here("chunk checksum mismatch");

  accept(*record);
  ++totals_.chunks;
  totals_.bytes += length;
  return record->substr(format::frame_bytes, length);
}

Result<void> SnapshotScan::read_footer() {
  const auto record = peek(format::footer_bytes);
  if (!record.ok()) return Failure{record.error()};
  if (!format::is_intact(*record, checksum_)) return corruption_here("footer checksum mismatch");
  if (format::decode_footer(*record) != totals_) {
    return corruption_here("the footer totals do not match the chunks");
  }
  if (offset_ + record->size() != size_) return corruption_here("trailing bytes after the footer");

  accept(*record);
  return {};
}

SnapshotMeta SnapshotScan::meta() const {
  VOW_CHECK(offset_ == size_, "byte {} of {} is not the end of {}", offset_, size_, name_);
  return {{log_position_, size_, checksum_}, configuration_};
}

Result<std::string> SnapshotScan::peek(std::size_t bytes) {
  if (bytes > size_ - offset_) return corruption_here("unexpected end of file");
  auto found = file_->read(offset_, bytes);
  if (found.ok() && found->size() != bytes) return corruption_here("the file shrank while it was being read");
  return found;
}

void SnapshotScan::accept(std::string_view record) {
  offset_ += record.size();
  checksum_ = format::stored_checksum(record);
}

Failure<Error> SnapshotScan::corruption_here(std::string_view reason) const {
  return corrupt_snapshot(name_, offset_, reason);
}

Result<SnapshotMeta> verify_file(File& file, const SnapshotId& id) {
  auto scan = SnapshotScan::begin(file, snapshot_names::installed(id));
  if (!scan.ok()) return Failure{scan.error()};

  for (;;) {
    const auto chunk = scan->next();
    if (!chunk.ok()) return Failure{chunk.error()};
    if (!chunk->has_value()) break;
  }

  SnapshotMeta meta = scan->meta();
  if (meta.id != id) return id_mismatch(id);
  return meta;
}

Result<SnapshotMeta> verify_header_and_footer(File& file, const SnapshotId& id) {
  const std::string name = snapshot_names::installed(id);
  auto scan = SnapshotScan::begin(file, name);
  if (!scan.ok()) return Failure{scan.error()};

  const auto size = file.size();
  if (!size.ok()) return Failure{size.error()};
  const bool has_space_for_footer = id.size >= scan->offset() + format::footer_bytes;
  if (*size != id.size || !has_space_for_footer || scan->log_position() != id.position) {
    return id_mismatch(id);
  }

  // The footer is seeded with the checksum that ends the record before it.
  const std::uint64_t tail_bytes = format::checksum_bytes + format::footer_bytes;
  const auto tail = file.read(id.size - tail_bytes, tail_bytes);
  if (!tail.ok()) return Failure{tail.error()};
  if (tail->size() != tail_bytes) {
    return corrupt_snapshot(name, id.size - tail_bytes, "the file shrank while it was being read");
  }

  const std::string_view footer = std::string_view(*tail).substr(format::checksum_bytes);
  const std::uint64_t seed =
      format::stored_checksum(std::string_view(*tail).substr(0, format::checksum_bytes));
  if (!format::is_intact(footer, seed) || !format::decode_footer(footer)) {
    return corrupt_snapshot(name, id.size - footer.size(), "footer checksum mismatch");
  }
  if (format::stored_checksum(footer) != id.digest) return id_mismatch(id);
  return SnapshotMeta{id, scan->configuration()};
}

}  // namespace vow::storage
