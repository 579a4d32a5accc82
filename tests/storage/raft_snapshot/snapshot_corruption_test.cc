// Tests that every kind of modification of a snapshot file is reported as corruption.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "storage/raft_snapshot/snapshot_names.h"
#include "tests/storage/raft_snapshot/snapshot_samples.h"
#include "tests/support/faulty_disk.h"

namespace vow::storage {
namespace {

using vow::testing::DiskFault;
using vow::testing::FaultyDisk;

// An installed snapshot whose file the tests modify.
class SnapshotCorruption : public ::testing::Test {
 protected:
  [[nodiscard]] std::unique_ptr<File> file() { return disk_.open(name_, Disk::OpenMode::existing).value(); }
  void restore() {
    ASSERT_TRUE(file()->truncate(0).ok());
    ASSERT_TRUE(file()->write(0, bytes_).ok());
  }
  // Reopens the store, calls latest(), and reads the whole snapshot.
  Result<SampleSnapshot> read_after_restart() {
    const auto store = open_store(disk_);
    const auto latest = store->latest();
    if (!latest.ok()) return Failure{latest.error()};
    EXPECT_TRUE(latest->has_value()) << "corruption was reported as a missing snapshot";
    if (!latest->has_value()) return SampleSnapshot{};
    EXPECT_EQ(**latest, meta_) << "wrong snapshot returned without an error";
    return read_back(*store, (*latest)->id);
  }

  FaultyDisk disk_{Random(1)};
  std::unique_ptr<FileSnapshotStore> store_ = open_store(disk_);
  SampleSnapshot content_{{Index(10), Term(3)}, "members", {"first", "", std::string(30, 'x')}};
  SnapshotMeta meta_ = must_install(*store_, content_);
  std::string name_ = snapshot_names::installed(meta_.id);
  std::string bytes_{*disk_.peek(name_)};
};

TEST_F(SnapshotCorruption, DetectsEveryBitFlip) {
  for (std::uint64_t bit = 0; bit < bytes_.size() * 8; ++bit) {
    disk_.flip_bit(name_, bit);
    const auto found = read_after_restart();
    ASSERT_FALSE(found.ok()) << "bit " << bit;
    ASSERT_EQ(found.error().fault, Fault::corrupt) << "bit " << bit << ": " << found.error().message;
    disk_.flip_bit(name_, bit);
  }
  EXPECT_EQ(read_after_restart().value(), content_);
}

TEST_F(SnapshotCorruption, LatestVerifiesHeaderAndFooter) {
  const std::size_t header_bytes = 36 + content_.configuration.size() + 8;
  for (std::uint64_t bit = 0; bit < bytes_.size() * 8; ++bit) {
    const bool is_in_header_or_footer = bit / 8 < header_bytes || bit / 8 >= bytes_.size() - 25;
    if (!is_in_header_or_footer) continue;
    disk_.flip_bit(name_, bit);
    ASSERT_EQ(store_->latest().error().fault, Fault::corrupt) << "bit " << bit;
    ASSERT_EQ(store_->open(meta_.id).error().fault, Fault::corrupt) << "bit " << bit;
    disk_.flip_bit(name_, bit);
  }
}

TEST_F(SnapshotCorruption, DetectsWrongFileSize) {
  for (std::size_t size = 0; size < bytes_.size(); ++size) {
    ASSERT_TRUE(file()->truncate(size).ok());
    const auto found = read_after_restart();
    ASSERT_FALSE(found.ok()) << size;
    ASSERT_EQ(found.error().fault, Fault::corrupt) << size;
    restore();
  }
  ASSERT_TRUE(file()->write(bytes_.size(), "x").ok());
  EXPECT_EQ(read_after_restart().error().fault, Fault::corrupt);
}

TEST_F(SnapshotCorruption, DetectsReorderedRecords) {
  // Swap the records of "first" and "", each of which is intact by itself.
  const std::size_t first = 36 + content_.configuration.size() + 8;
  const std::string a = bytes_.substr(first, 5 + 5 + 8);
  const std::string b = bytes_.substr(first + a.size(), 5 + 8);
  ASSERT_TRUE(file()->write(first, b + a).ok());
  EXPECT_EQ(read_after_restart().error().fault, Fault::corrupt);
}

TEST_F(SnapshotCorruption, DetectsWrongFileName) {
  SnapshotId other = meta_.id;
  other.digest ^= 1;
  ASSERT_TRUE(disk_.rename(name_, snapshot_names::installed(other)).ok());
  EXPECT_EQ(open_store(disk_)->latest().error().fault, Fault::corrupt);
}

TEST_F(SnapshotCorruption, DetectsMissingFile) {
  ASSERT_TRUE(disk_.remove(name_).ok());
  EXPECT_EQ(store_->latest().error().fault, Fault::corrupt);
  EXPECT_EQ(store_->read_raw(meta_.id, 0, 1).error().fault, Fault::corrupt);
}

TEST_F(SnapshotCorruption, DetectsEveryShortRead) {
  std::uint64_t skip = 0;
  for (std::uint64_t faults = 0;; ++skip, faults = disk_.counters().faults) {
    disk_.inject(DiskFault::short_read, skip);
    const auto found = read_after_restart();
    if (disk_.counters().faults == faults) break;
    ASSERT_FALSE(found.ok()) << skip;
    ASSERT_EQ(found.error().fault, Fault::corrupt) << skip;
  }
  EXPECT_GT(skip, 5u);
}

TEST_F(SnapshotCorruption, ReadErrorIsNotCorruption) {
  disk_.inject(DiskFault::read_error);
  EXPECT_EQ(store_->latest().error().fault, Fault::failed);
  EXPECT_EQ(must_have_latest(*store_), meta_);
}

TEST_F(SnapshotCorruption, OtherVersionIsNotCorruption) {
  ByteWriter preamble;
  for (const char c : bytes_.substr(0, 8)) preamble.u8(static_cast<std::uint8_t>(c));
  preamble.u32(1);
  preamble.u32(static_cast<std::uint32_t>(checksum(preamble.view())));
  ASSERT_TRUE(file()->write(0, preamble.view()).ok());
  const auto latest = open_store(disk_)->latest();
  EXPECT_EQ(latest.error().fault, Fault::wrong_version);
  EXPECT_THAT(latest.error().message,
              ::testing::HasSubstr("format version 1, but this version of Vow supports 2"));
}

TEST_F(SnapshotCorruption, RepairedBySameSnapshotFromPeer) {
  for (const std::uint64_t bit : {0u, 500u, 700u, 1000u}) {
    disk_.flip_bit(name_, bit);
    EXPECT_EQ(send(*store_, PeerFile{meta_.id, bytes_}, 20).value(), meta_);
    EXPECT_EQ(read_after_restart().value(), content_);
  }
}

TEST_F(SnapshotCorruption, RepairedByNewerButNotOlderSnapshot) {
  disk_.flip_bit(name_, 500);
  EXPECT_EQ(send(*store_, peer_file(sample(9)), 1000).error().fault, Fault::corrupt);
  EXPECT_EQ(install(*store_, sample(9)).error().fault, Fault::corrupt);
  const SnapshotMeta newer = send(*store_, peer_file(sample(11)), 1000).value();
  EXPECT_EQ(must_have_latest(*open_store(disk_)), newer);
}

TEST_F(SnapshotCorruption, CorruptPartialFileIsRetransmitted) {
  const PeerFile file = peer_file(SampleSnapshot{{Index(20), Term(3)}, "m", {"one", "two", "three"}});
  const std::string half = file.bytes.substr(0, file.bytes.size() - 30);
  const std::string partial = snapshot_names::partial(file.id);
  for (std::uint64_t bit = 0; bit < half.size() * 8; ++bit) {
    FaultyDisk disk{Random(bit)};
    ASSERT_TRUE(open_store(disk)->receive(file.id, 0, half).ok());
    disk.flip_bit(partial, bit);
    const auto restarted = open_store(disk);
    ASSERT_LE(restarted->receive(file.id, 0, "").value().offset, bit / 8)
        << "the transfer resumed after corrupt data";
    ASSERT_EQ(send(*restarted, file, 64).value().id, file.id);
    ASSERT_EQ(restarted->read_raw(file.id, 0, file.id.size).value(), file.bytes);
  }
}

// The example in docs/internals/formats/raft-snapshot.md.
TEST(SnapshotFormat, MatchesDocumentation) {
  const PeerFile file = peer_file(SampleSnapshot{{Index(258), Term(3)}, "m", {"ab"}});
  std::string hex;
  for (const char c : file.bytes) hex += fmt::format("{:02x}", static_cast<unsigned char>(c));
  const std::string preamble = "564f57534e41500a02000000097b6b39";
  const std::string header = "02010000000000000300000000000000010000006d256bc4c960ddec25";
  const std::string chunk = "010200000061627d5cf5f4b5f36d4d";
  const std::string footer = "0201000000000000000200000000000000fc4727a60312ff5f";
  EXPECT_EQ(hex, preamble + header + chunk + footer);
  EXPECT_EQ(file.id.digest, 0x5fff1203a62747fcu);
}

}  // namespace
}  // namespace vow::storage
