#include "storage/log/wal_scan.h"

#include <algorithm>
#include <bit>
#include <map>
#include <optional>

#include <fmt/format.h>

#include "common/base/bug_injection.h"

namespace vow::storage {

namespace {

constexpr std::size_t header_bytes = 32;
constexpr std::size_t frame_header_bytes = 24;
constexpr std::size_t read_bytes = 1u << 20;
constexpr std::uint32_t magic_little_endian = 0x377f0682;
constexpr std::uint32_t magic_big_endian = 0x377f0683;

std::uint32_t big_endian(std::string_view bytes, std::size_t pos) {
  const auto byte = [&](std::size_t i) {
    return static_cast<std::uint32_t>(static_cast<unsigned char>(bytes[pos + i]));
  };
  return byte(0) << 24 | byte(1) << 16 | byte(2) << 8 | byte(3);
}

std::uint32_t little_endian(std::string_view bytes, std::size_t pos) {
  return __builtin_bswap32(big_endian(bytes, pos));
}

bool is_zero(std::string_view bytes) { return bytes.find_first_not_of('\0') == std::string_view::npos; }

// SQLite's WAL checksum: two running sums over pairs of words, in the byte order given by the header's magic.
struct WalSum {
  bool words_are_big_endian = false;
  std::uint32_t a = 0;
  std::uint32_t b = 0;

  void add(std::string_view bytes) {
    const auto word = words_are_big_endian ? big_endian : little_endian;
    for (std::size_t i = 0; i + 8 <= bytes.size(); i += 8) {
      a += word(bytes, i) + b;
      b += word(bytes, i + 4) + a;
    }
  }
  [[nodiscard]] bool equals(std::string_view bytes, std::size_t pos) const {
    return a == big_endian(bytes, pos) && b == big_endian(bytes, pos + 4);
  }
};

struct WalHeader {
  std::uint32_t page_bytes = 0;
  std::uint64_t salts = 0;
  WalSum sum;  // the running checksum after the header, which the first frame continues
};

std::uint64_t salts_at(std::string_view bytes, std::size_t pos) {
  return static_cast<std::uint64_t>(big_endian(bytes, pos)) << 32 | big_endian(bytes, pos + 4);
}

// The fields of a frame's header. Only a commit frame records the size of the database.
std::uint32_t page_number_of(std::string_view frame) { return big_endian(frame, 0); }
bool is_commit_frame(std::string_view frame) { return big_endian(frame, 4) != 0; }
std::uint64_t salts_of(std::string_view frame) { return salts_at(frame, 8); }

std::optional<WalHeader> decode_header(std::string_view bytes) {
  const std::uint32_t magic = big_endian(bytes, 0);
  if (magic != magic_little_endian && magic != magic_big_endian) return std::nullopt;

  WalHeader header;
  header.page_bytes = big_endian(bytes, 8);
  if (!std::has_single_bit(header.page_bytes) || header.page_bytes < 512 || header.page_bytes > 65536) {
    return std::nullopt;
  }
  header.salts = salts_at(bytes, 16);

  // The checksum covers the 24 bytes that precede it.
  header.sum.words_are_big_endian = magic == magic_big_endian;
  header.sum.add(bytes.substr(0, 24));
  if (!header.sum.equals(bytes, 24)) return std::nullopt;
  return header;
}

Failure<Error> corrupt_wal(std::string_view reason) {
  return corruption(
      fmt::format("the write-ahead log is corrupt: {}; acknowledged entries would be lost", reason));
}

// Validates frames in file order.
class FrameScan {
 public:
  FrameScan(const WalHeader& header, std::uint64_t size) : header_(header), sum_(header.sum) {
    scan_.size = size;
    scan_.end = header_bytes;
  }

  [[nodiscard]] std::size_t frame_bytes() const { return frame_header_bytes + header_.page_bytes; }

  void add(std::string_view frame) {
    ++frame_count_;
    if (is_valid_) is_valid_ = follows(frame);

    const bool is_commit = is_commit_frame(frame);
    if (!is_valid_) {
      // SQLite ignores the frames from here on. Those of older generations are expected.
      if (!is_current_generation(salts_of(frame))) return;
      scan_.has_torn_tail = true;
      if (is_commit && !may_be_mixed()) ++commits_beyond_;
    } else if (is_commit) {
      ++scan_.commits;
      scan_.frames = frame_count_;
      scan_.end = header_bytes + frame_count_ * frame_bytes();
    }
  }

  [[nodiscard]] Result<WalScan> finish() {
    if (commits_beyond_ > 1 && !VOW_INJECTED_BUG(missing_commits_ignored)) {
      return corrupt_wal(
          fmt::format("frame {} is invalid and is followed by {} commits, but a crash can leave at most one",
                      scan_.frames + 1, commits_beyond_));
    }

    // Valid frames without a commit frame are an unfinished transaction.
    if (valid_frames_ > scan_.frames) scan_.has_torn_tail = true;
    return scan_;
  }

 private:
  bool follows(std::string_view frame) {
    if (salts_of(frame) != header_.salts || page_number_of(frame) == 0) return false;

    // The checksum covers the first 8 bytes of the header and the page, and continues that of the last frame.
    sum_.add(frame.substr(0, 8));
    sum_.add(frame.substr(frame_header_bytes));
    if (!sum_.equals(frame, 16)) return false;

    valid_frames_ = frame_count_;
    return true;
  }

  // Returns true if a sector boundary lies between the frame's commit mark and its salts. A torn write can
  // then combine an older generation's mark with this generation's salts.
  [[nodiscard]] bool may_be_mixed() const {
    constexpr std::uint64_t sector_bytes = 512;
    constexpr std::uint64_t mark_offset = 4;
    constexpr std::uint64_t salts_end_offset = 16;

    const std::uint64_t frame_offset = header_bytes + (frame_count_ - 1) * frame_bytes();
    return (frame_offset + mark_offset) / sector_bytes !=
           (frame_offset + salts_end_offset - 1) / sector_bytes;
  }

  // Tolerates one flipped bit, which must not hide a commit. Salts of other generations differ in about 16
  // bits.
  [[nodiscard]] bool is_current_generation(std::uint64_t salts) const {
    return std::popcount(salts ^ header_.salts) <= 1;
  }

  WalHeader header_;
  WalSum sum_;
  WalScan scan_;
  std::uint64_t frame_count_ = 0;
  std::uint64_t valid_frames_ = 0;
  std::uint64_t commits_beyond_ = 0;
  bool is_valid_ = true;
};

// Passes [offset, end) to `visit` in chunks that are multiples of `unit`. A shorter remainder is skipped.
template <class Visit>
Result<void> read_in_chunks(File& file, std::uint64_t offset, std::uint64_t end, std::size_t unit,
                            Visit visit) {
  const std::size_t chunk = std::max(unit, read_bytes - read_bytes % unit);
  while (offset + unit <= end) {
    const std::uint64_t length = std::min<std::uint64_t>(chunk, (end - offset) / unit * unit);
    const Result<std::string> bytes = file.read(offset, length);
    if (!bytes) return Failure{bytes.error()};
    if (bytes->size() != length) {
      return failure(Fault::failed,
                     "short read from the write-ahead log; "
                     "look for disk errors in the system log before restarting");
    }

    if (auto status = visit(offset, std::string_view(*bytes)); !status) return status;
    offset += length;
  }
  return {};
}

Result<WalScan> scan_without_header(File& wal, std::uint64_t size) {
  const auto must_be_zero = [](std::uint64_t offset, std::string_view bytes) -> Result<void> {
    if (is_zero(bytes)) return {};
    return corrupt_wal(fmt::format("the header is zeroed but there is data near byte {}", offset));
  };
  if (auto status = read_in_chunks(wal, 0, size, /*unit=*/1, must_be_zero); !status) {
    return Failure{status.error()};
  }

  WalScan scan;
  scan.size = size;
  return scan;
}

// Collects the latest committed version of each page in the file's first generation.
class FirstGenerationPages {
 public:
  void add(std::uint64_t offset, std::string_view frame) {
    if (salts_ == 0) salts_ = salts_of(frame);
    if (salts_ == 0 || salts_of(frame) != salts_) has_ended_ = true;
    if (has_ended_) return;

    pending_[page_number_of(frame)] = offset + frame_header_bytes;
    if (!is_commit_frame(frame)) return;

    for (const auto& [page, pos] : pending_) committed_[page] = pos;
    pending_.clear();
  }
  [[nodiscard]] std::vector<WalPage> pages() const {
    std::vector<WalPage> all;
    for (const auto& [page, pos] : committed_) all.push_back({page, pos});
    return all;
  }

 private:
  std::uint64_t salts_ = 0;
  bool has_ended_ = false;
  std::map<std::uint32_t, std::uint64_t> pending_;
  std::map<std::uint32_t, std::uint64_t> committed_;
};

// Calls `visit` with the offset and bytes of each frame, valid or not.
template <class Visit>
Result<void> for_each_frame(File& wal, std::uint64_t size, std::uint32_t page_bytes, Visit visit) {
  const std::size_t frame_bytes = frame_header_bytes + page_bytes;
  const auto visit_frames = [&](std::uint64_t offset, std::string_view chunk) -> Result<void> {
    for (std::size_t pos = 0; pos < chunk.size(); pos += frame_bytes) {
      visit(offset + pos, chunk.substr(pos, frame_bytes));
    }
    return {};
  };
  return read_in_chunks(wal, header_bytes, size, frame_bytes, visit_frames);
}

Result<WalScan> scan_with_torn_header(File& wal, std::uint64_t size, std::uint32_t page_bytes) {
  FirstGenerationPages pages;
  const auto add = [&](std::uint64_t offset, std::string_view frame) { pages.add(offset, frame); };
  if (auto status = for_each_frame(wal, size, page_bytes, add); !status) return Failure{status.error()};

  WalScan scan;
  scan.size = size;
  scan.has_torn_header = true;
  scan.checkpointed_pages = pages.pages();
  return scan;
}

Result<void> write_zeros(File& file, std::uint64_t from, std::uint64_t end) {
  const std::string zeros(std::min<std::uint64_t>(read_bytes, end - from), '\0');
  for (std::uint64_t pos = from; pos < end; pos += zeros.size()) {
    const auto chunk = std::string_view(zeros).substr(0, std::min<std::uint64_t>(zeros.size(), end - pos));
    if (auto status = file.write(pos, chunk); !status) return status;
  }
  return {};
}

}  // namespace

Result<WalScan> scan_wal(File& wal, std::uint32_t page_bytes) {
  const Result<std::uint64_t> size = wal.size();
  if (!size) return Failure{size.error()};
  if (*size < header_bytes) return scan_without_header(wal, *size);

  const Result<std::string> start = wal.read(0, header_bytes);
  if (!start) return Failure{start.error()};
  if (start->size() != header_bytes) {
    return failure(Fault::failed, "short read from the write-ahead log header");
  }
  if (is_zero(*start)) return scan_without_header(wal, *size);

  const std::optional<WalHeader> header = decode_header(*start);
  if (!header) return scan_with_torn_header(wal, *size, page_bytes);
  if (header->page_bytes != page_bytes) return corrupt_wal("the page size does not match");

  FrameScan frames(*header, *size);
  const auto add = [&](std::uint64_t, std::string_view frame) { frames.add(frame); };
  if (auto status = for_each_frame(wal, *size, page_bytes, add); !status) return Failure{status.error()};
  return frames.finish();
}

Result<void> repair_wal(File& wal, const WalScan& scan) {
  if (scan.has_torn_header) {
    // Clear the frames first, because frames after a zeroed header would look like corruption.
    if (auto status = write_zeros(wal, header_bytes, scan.size); !status) return status;
    if (auto status = wal.sync(); !status) return status;
    if (auto status = write_zeros(wal, 0, header_bytes); !status) return status;
  }

  // After a failed sync the kernel considers the pages clean, so only rewriting makes the next sync save
  // them.
  const auto rewrite = [&](std::uint64_t offset, std::string_view bytes) { return wal.write(offset, bytes); };
  if (auto status = read_in_chunks(wal, 0, scan.end, /*unit=*/1, rewrite); !status) return status;

  if (scan.has_torn_tail) {
    if (auto status = write_zeros(wal, scan.end, scan.size); !status) return status;
  }
  return wal.sync();
}

}  // namespace vow::storage
