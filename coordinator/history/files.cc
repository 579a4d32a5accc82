#include "coordinator/history/files.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "coordinator/common/base/bytes.h"
#include "coordinator/common/base/checksum.h"

namespace vow::history {
namespace {

using storage::Result;

constexpr std::uint32_t magic = 0x31484f56;  // "VOH1"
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
struct Found {
  Index applied;
  std::uint64_t first_ms = 0;
  std::uint64_t last_ms = 0;
  std::string_view entries;
};

// Returns the blocks that precede the first corrupt one.
std::vector<Found> blocks_of(std::string_view file) {
  std::vector<Found> all;
  while (file.size() >= header_bytes) {
    ByteReader in(file);
    const bool is_one = in.u32() == magic;
    const std::uint32_t length = in.u32();
    Found found{.applied = Index(in.u64()), .first_ms = in.u64(), .last_ms = in.u64(), .entries = {}};
    const std::uint64_t sum = in.u64();
    if (!is_one || in.left() < length) break;
    found.entries = file.substr(header_bytes, length);
    if (sum != checksum(found.entries, checksum(file.substr(0, header_bytes - sizeof(sum))))) break;
    all.push_back(found);
    file.remove_prefix(header_bytes + length);
  }
  return all;
}

std::uint64_t bytes_of(const std::vector<Found>& blocks) {
  std::uint64_t bytes = 0;
  for (const Found& each : blocks) bytes += header_bytes + each.entries.size();
  return bytes;
}

Result<std::string> read_all(storage::Disk& disk, const std::string& name) {
  auto file = disk.open(name, storage::Disk::Open::existing);
  if (!file) return Failure{file.error()};
  const auto size = (*file)->size();
  if (!size) return Failure{size.error()};
  return (*file)->read(0, *size);
}

}  // namespace

void Files::One::note_block(std::uint64_t bytes, std::uint64_t from_ms, std::uint64_t to_ms) const {
  constexpr std::uint64_t part_bytes = 64u << 10;
  if (parts.empty()) parts.push_back({0, 0, from_ms, to_ms});
  if (parts.back().size >= part_bytes)
    parts.push_back({parts.back().offset + parts.back().size, 0, from_ms, to_ms});
  Part& last = parts.back();
  last = {last.offset, last.size + bytes, std::min(last.first_ms, from_ms), std::max(last.last_ms, to_ms)};
}

std::string Files::name_of(std::uint64_t number) const {
  return fmt::format("{}-{:010}", options_.name, number);
}

Result<Files> Files::open(storage::Disk& disk, Options options) {
  Files files(disk, std::move(options));
  const auto names = disk.list();
  if (!names) return Failure{names.error()};
  const std::string prefix = files.options_.name + "-";
  for (const std::string& name : *names) {
    std::uint64_t number = 0;
    const char* const end = name.data() + name.size();
    if (!name.starts_with(prefix) || std::from_chars(name.data() + prefix.size(), end, number).ptr != end)
      continue;
    if (const auto added = files.add(number); !added) return Failure{added.error()};
  }
  if (files.files_.empty()) return files;
  // Resume the last file after its last intact block.
  One& last = files.files_.back();
  const auto bytes = read_all(disk, files.name_of(last.number));
  if (!bytes) return Failure{bytes.error()};
  const std::vector<Found> blocks = blocks_of(*bytes);
  files.applied_ = blocks.back().applied;
  files.last_ms_ = blocks.back().last_ms;
  files.bytes_ -= std::exchange(last.size, bytes_of(blocks));
  files.bytes_ += last.size;
  auto opened = disk.open(files.name_of(last.number), storage::Disk::Open::existing);
  if (!opened) return Failure{opened.error()};
  if (const auto cut = (*opened)->truncate(last.size); !cut) return Failure{cut.error()};
  files.last_ = *std::move(opened);
  return files;
}

// Registers an existing file, or removes it if even its first block is corrupt.
Result<void> Files::add(std::uint64_t number) {
  auto file = disk_->open(name_of(number), storage::Disk::Open::existing);
  if (!file) return Failure{file.error()};
  const auto size = (*file)->size();
  if (!size) return Failure{size.error()};
  const auto header = (*file)->read(0, header_bytes);
  if (!header) return Failure{header.error()};
  ByteReader in(*header);
  in.u32();
  const auto first = (*file)->read(0, std::min<std::uint64_t>(*size, header_bytes + in.u32()));
  if (!first) return Failure{first.error()};
  const std::vector<Found> blocks = blocks_of(*first);
  if (blocks.empty()) return disk_->remove(name_of(number));
  files_.push_back({number, blocks.front().first_ms, *size});
  bytes_ += *size;
  return {};
}

Result<void> Files::begin_file(std::uint64_t first_ms) {
  const std::uint64_t number = files_.empty() ? 1 : files_.back().number + 1;
  auto made = disk_->open(name_of(number), storage::Disk::Open::create);
  if (!made) return Failure{made.error()};
  last_ = *std::move(made);
  files_.push_back({number, first_ms, 0});
  return {};
}

Result<void> Files::append(const Block& block) {
  const std::string bytes = encode(block);
  const bool is_full =
      last_ != nullptr && files_.back().size > 0 && files_.back().size + bytes.size() > options_.file_bytes;
  if (last_ == nullptr || is_full) {
    if (const auto begun = begin_file(block.first_ms); !begun) return begun;
  }
  One& last = files_.back();
  if (const auto written = last_->write(last.size, bytes); !written) return written;
  if (last.size == 0 || !last.parts.empty()) last.note_block(bytes.size(), block.first_ms, block.last_ms);
  last.size += bytes.size();
  bytes_ += bytes.size();
  applied_ = block.applied;
  last_ms_ = block.last_ms;
  while (bytes_ > options_.bytes_max && files_.size() > 1) {
    if (const auto removed = remove_first(); !removed) return removed;
  }
  return {};
}

Result<void> Files::remove_first() {
  bytes_ -= files_.front().size;
  const std::string name = name_of(files_.front().number);
  files_.pop_front();
  return disk_->remove(name);
}

Result<void> Files::remove_before(std::uint64_t ms) {
  while (files_.size() > 1 && files_[1].first_ms + overlap_ms < ms) {
    if (const auto removed = remove_first(); !removed) return removed;
  }
  return {};
}

Result<void> Files::read_back(std::uint64_t since_ms, std::uint64_t until_ms, const Each& each) const {
  for (std::size_t nth = files_.size(); nth-- > 0;) {
    const bool is_older = nth + 1 < files_.size() && files_[nth + 1].first_ms + overlap_ms < since_ms;
    if (is_older) return {};
    if (files_[nth].first_ms > until_ms + overlap_ms) continue;
    const One& one = files_[nth];
    auto file = disk_->open(name_of(one.number), storage::Disk::Open::existing);
    if (!file) return Failure{file.error()};
    if (one.parts.empty()) {
      const auto bytes = (*file)->read(0, one.size);
      if (!bytes) return Failure{bytes.error()};
      for (const Found& block : blocks_of(*bytes))
        one.note_block(header_bytes + block.entries.size(), block.first_ms, block.last_ms);
    }
    const auto is_wanted = [&](const auto& some) {
      return some.last_ms >= since_ms && some.first_ms <= until_ms;
    };
    for (auto part = one.parts.rbegin(); part != one.parts.rend(); ++part) {
      if (!is_wanted(*part)) continue;
      const auto bytes = (*file)->read(part->offset, part->size);
      if (!bytes) return Failure{bytes.error()};
      const std::vector<Found> blocks = blocks_of(*bytes);
      for (auto at = blocks.rbegin(); at != blocks.rend(); ++at)
        if (is_wanted(*at) && !each(at->first_ms, at->entries)) return {};
    }
  }
  return {};
}

}  // namespace vow::history
