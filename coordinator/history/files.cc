#include "coordinator/history/files.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "common/base/bytes.h"
#include "common/base/checksum.h"

namespace vow::history {
namespace {

using storage::Result;

constexpr std::uint32_t magic = 0x32484f56;  // "VOH2"
constexpr std::size_t header_bytes = 40;
// The clocks of leaders differ slightly, so the time ranges of files may overlap.
constexpr std::uint64_t overlap_ms = 60'000;

std::string encode(const Block& block) {
  ByteWriter out;
  out.u32(magic);
  out.u32(static_cast<std::uint32_t>(block.entries.size()));
  out.u64(block.applied.value());
  out.u64(block.first_ms);
  out.u64(block.last_ms);
  out.u64(checksum(block.entries, checksum(out.view())));
  return out.take() + block.entries;
}

// A decoded block that points into a read buffer.
struct BlockView {
  Index applied;
  std::uint64_t first_ms = 0;
  std::uint64_t last_ms = 0;
  std::string_view entries;
};

// Returns the blocks that precede the first corrupt one.
std::vector<BlockView> parse_blocks(std::string_view file) {
  std::vector<BlockView> result;
  while (file.size() >= header_bytes) {
    ByteReader in(file);
    const bool has_magic = in.u32() == magic;
    const std::uint32_t length = in.u32();
    BlockView block;
    block.applied = Index(in.u64());
    block.first_ms = in.u64();
    block.last_ms = in.u64();
    const std::uint64_t sum = in.u64();
    if (!has_magic || in.remaining() < length) break;

    block.entries = file.substr(header_bytes, length);
    const std::uint64_t header_sum = checksum(file.substr(0, header_bytes - sizeof(sum)));
    if (sum != checksum(block.entries, header_sum)) break;

    result.push_back(block);
    file.remove_prefix(header_bytes + length);
  }
  return result;
}

std::uint64_t encoded_size(const std::vector<BlockView>& blocks) {
  std::uint64_t bytes = 0;
  for (const BlockView& block : blocks) bytes += header_bytes + block.entries.size();
  return bytes;
}

Result<std::string> read_all(storage::Disk& disk, const std::string& name) {
  auto file = disk.open(name, storage::Disk::OpenMode::existing);
  if (!file) return Failure{file.error()};
  const auto size = (*file)->size();
  if (!size) return Failure{size.error()};
  return (*file)->read(0, *size);
}

}  // namespace

void FileSeries::FileInfo::index_block(std::uint64_t bytes, std::uint64_t from_ms,
                                       std::uint64_t to_ms) const {
  constexpr std::uint64_t extent_bytes = 64u << 10;
  if (extents.empty() || extents.back().size >= extent_bytes) {
    const std::uint64_t offset = extents.empty() ? 0 : extents.back().offset + extents.back().size;
    extents.push_back({.offset = offset, .size = 0, .first_ms = from_ms, .last_ms = to_ms});
  }

  Extent& last = extents.back();
  last.size += bytes;
  last.first_ms = std::min(last.first_ms, from_ms);
  last.last_ms = std::max(last.last_ms, to_ms);
}

std::string FileSeries::file_name(std::uint64_t number) const {
  return fmt::format("{}-{:010}", options_.name, number);
}

Result<FileSeries> FileSeries::open(storage::Disk& disk, Options options) {
  FileSeries files(disk, std::move(options));
  const auto names = disk.list();
  if (!names) return Failure{names.error()};

  const std::string prefix = files.options_.name + "-";
  for (const std::string& name : *names) {
    if (!name.starts_with(prefix)) continue;
    std::uint64_t number = 0;
    const char* const end = name.data() + name.size();
    const auto parsed = std::from_chars(name.data() + prefix.size(), end, number);
    if (parsed.ptr != end) continue;
    if (const auto added = files.add(number); !added) return Failure{added.error()};
  }
  if (files.files_.empty()) return files;

  // Resume the last file after its last intact block.
  FileInfo& last = files.files_.back();
  const auto bytes = read_all(disk, files.file_name(last.number));
  if (!bytes) return Failure{bytes.error()};
  const std::vector<BlockView> blocks = parse_blocks(*bytes);
  files.applied_ = blocks.back().applied;
  files.last_ms_ = blocks.back().last_ms;
  files.bytes_ -= last.size;
  last.size = encoded_size(blocks);
  files.bytes_ += last.size;

  auto opened = disk.open(files.file_name(last.number), storage::Disk::OpenMode::existing);
  if (!opened) return Failure{opened.error()};
  if (const auto truncated = (*opened)->truncate(last.size); !truncated) return Failure{truncated.error()};
  files.active_file_ = *std::move(opened);
  return files;
}

Result<std::vector<std::string>> FileSeries::salvage(storage::Disk& disk, const std::string& name,
                                                     std::uint64_t since_ms,
                                                     const std::function<void(std::string_view)>& visit) {
  const auto files = disk.list();
  if (!files) return Failure{files.error()};

  std::vector<std::string> damaged;
  for (const std::string& file : *files) {
    if (!file.starts_with(name + "-")) continue;
    const auto bytes = read_all(disk, file);
    const std::vector<BlockView> blocks = bytes ? parse_blocks(*bytes) : std::vector<BlockView>();
    if (!bytes || encoded_size(blocks) != bytes->size()) damaged.push_back(file);
    for (const BlockView& block : blocks) {
      if (block.last_ms >= since_ms) visit(block.entries);
    }
  }
  return damaged;
}

// Registers an existing file, or removes it if even its first block is corrupt.
Result<void> FileSeries::add(std::uint64_t number) {
  auto file = disk_->open(file_name(number), storage::Disk::OpenMode::existing);
  if (!file) return Failure{file.error()};
  const auto size = (*file)->size();
  if (!size) return Failure{size.error()};

  const auto header = (*file)->read(0, header_bytes);
  if (!header) return Failure{header.error()};
  ByteReader in(*header);
  in.u32();  // the magic number, which parse_blocks() verifies
  const std::uint32_t length = in.u32();

  const auto first = (*file)->read(0, std::min<std::uint64_t>(*size, header_bytes + length));
  if (!first) return Failure{first.error()};
  const std::vector<BlockView> blocks = parse_blocks(*first);
  if (blocks.empty()) return disk_->remove(file_name(number));

  files_.push_back({number, blocks.front().first_ms, *size});
  bytes_ += *size;
  return {};
}

Result<void> FileSeries::start_file(std::uint64_t first_ms) {
  const std::uint64_t number = files_.empty() ? 1 : files_.back().number + 1;
  auto created = disk_->open(file_name(number), storage::Disk::OpenMode::create);
  if (!created) return Failure{created.error()};
  active_file_ = *std::move(created);
  files_.push_back({number, first_ms, 0});
  return {};
}

Result<void> FileSeries::append(const Block& block) {
  const std::string bytes = encode(block);
  const bool is_full = active_file_ != nullptr && files_.back().size > 0 &&
                       files_.back().size + bytes.size() > options_.file_bytes;
  if (active_file_ == nullptr || is_full) {
    if (auto started = start_file(block.first_ms); !started) return started;
  }

  FileInfo& last = files_.back();
  if (auto written = active_file_->write(last.size, bytes); !written) return written;

  // A resumed file that has no extents yet is indexed as a whole by its first read.
  if (last.size == 0 || !last.extents.empty()) last.index_block(bytes.size(), block.first_ms, block.last_ms);
  last.size += bytes.size();
  bytes_ += bytes.size();
  applied_ = block.applied;
  last_ms_ = block.last_ms;

  while (bytes_ > options_.max_bytes && files_.size() > 1) {
    if (auto removed = remove_oldest(); !removed) return removed;
  }
  return {};
}

Result<void> FileSeries::remove_oldest() {
  bytes_ -= files_.front().size;
  const std::string name = file_name(files_.front().number);
  files_.pop_front();
  return disk_->remove(name);
}

Result<void> FileSeries::remove_before(std::uint64_t ms) {
  while (files_.size() > 1 && files_[1].first_ms + overlap_ms < ms) {
    if (auto removed = remove_oldest(); !removed) return removed;
  }
  return {};
}

Result<void> FileSeries::read_reverse(std::uint64_t since_ms, std::uint64_t until_ms,
                                      const Visitor& visit) const {
  for (std::size_t index = files_.size(); index-- > 0;) {
    // A file ends roughly where the next one begins.
    const bool is_older = index + 1 < files_.size() && files_[index + 1].first_ms + overlap_ms < since_ms;
    if (is_older) return {};
    if (files_[index].first_ms > until_ms + overlap_ms) continue;

    const FileInfo& info = files_[index];
    auto file = disk_->open(file_name(info.number), storage::Disk::OpenMode::existing);
    if (!file) return Failure{file.error()};
    if (info.extents.empty()) {
      const auto bytes = (*file)->read(0, info.size);
      if (!bytes) return Failure{bytes.error()};
      for (const BlockView& block : parse_blocks(*bytes)) {
        info.index_block(header_bytes + block.entries.size(), block.first_ms, block.last_ms);
      }
    }

    const auto overlaps = [&](const auto& range) {
      return range.last_ms >= since_ms && range.first_ms <= until_ms;
    };
    for (auto extent = info.extents.rbegin(); extent != info.extents.rend(); ++extent) {
      if (!overlaps(*extent)) continue;
      const auto bytes = (*file)->read(extent->offset, extent->size);
      if (!bytes) return Failure{bytes.error()};
      const std::vector<BlockView> blocks = parse_blocks(*bytes);
      for (auto block = blocks.rbegin(); block != blocks.rend(); ++block) {
        if (!overlaps(*block)) continue;
        const bool needs_more = visit(block->first_ms, block->entries);
        if (!needs_more) return {};
      }
    }
  }
  return {};
}

}  // namespace vow::history
