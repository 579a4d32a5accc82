#include "storage/log/sqlite_log_store.h"

#include <filesystem>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "storage/disk/posix_disk.h"
#include "storage/log/wal_scan.h"
#include "tests/storage/log/log_contract.h"
#include "tests/storage/log/log_model.h"
#include "tests/storage/log/sqlite_medium.h"

namespace vow::storage {
namespace {

using testing::FaultyDisk;

INSTANTIATE_TEST_SUITE_P(Sqlite, LogContract,
                         ::testing::Values(LogFactory{
                             "FaultyDisk",
                             [](std::uint64_t seed) { return std::make_unique<SqliteMedium>(seed); }}),
                         factory_name);

class SqliteLog : public ::testing::Test {
 protected:
  SqliteLog() {
    EXPECT_TRUE(medium_.create(test_identity).ok());
    write({.hard_state = HardState{Term(3), NodeId(11)}});
  }

  void write(const LogWrite& change) {
    const auto written = medium_.store().write({&change, 1});
    ASSERT_TRUE(written.ok()) << written.error().message;
    content_.apply(change);
  }
  void append(std::size_t count, std::size_t bytes = 20) {
    for (std::size_t i = 0; i < count; ++i) write({.entries = {next_entry(bytes)}});
  }
  [[nodiscard]] Entry next_entry(std::size_t bytes = 20) const {
    return entry(content_.last().index.value() + 1, 3, bytes);
  }
  // Closes the store and removes one of its files.
  void remove_file(const char* name) {
    medium_.close();
    ASSERT_TRUE(disk().remove(name).ok());
  }
  FaultyDisk& disk() { return medium_.disk(); }
  Fault open_fault(Identity identity = test_identity) {
    medium_.close();
    const auto opened = SqliteLogStore::open(medium_.location(), identity);
    EXPECT_FALSE(opened.ok());
    if (opened.ok()) return Fault::no_space;
    const Error& error = opened.error();
    if (error.fault == Fault::corrupt) {
      EXPECT_THAT(error.message, ::testing::HasSubstr("Keep the directory"));
      EXPECT_THAT(error.message, ::testing::HasSubstr("never start a node from a copy of its data"));
    }
    return error.fault;
  }

  // Closes the store and runs SQL directly on its database.
  void run_sql(const std::string& sql) {
    medium_.close();
    auto connection = Connection::open(log_database_name, SQLITE_OPEN_READWRITE, medium_.location().vfs);
    ASSERT_TRUE(connection.ok()) << connection.error().message;
    sqlite3_db_config((*connection)->handle(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
    const auto status = (*connection)->run(("PRAGMA locking_mode=EXCLUSIVE;" + sql).c_str());
    ASSERT_TRUE(status.ok()) << status.error().message;
  }
  void overwrite(const char* name, std::uint64_t offset, std::string_view bytes) {
    auto file = disk().open(name, Disk::OpenMode::existing);
    ASSERT_TRUE((*file)->write(offset, bytes).ok());
  }
  // Checkpoints all frames and resets the WAL to its initial state.
  void checkpoint_and_reset_wal() {
    run_sql("PRAGMA wal_checkpoint");
    overwrite(log_wal_name, 0, std::string(small_geometry.wal_bytes, '\0'));
  }
  // Returns the witness file, so that a test can restore a stale copy as a power loss might.
  [[nodiscard]] std::string witness() { return std::string(*disk().peek(log_witness_name)); }

  SqliteMedium medium_{5};
  LogModel content_;
};

TEST_F(SqliteLog, CreateFailsIfLogExists) {
  medium_.close();
  EXPECT_FALSE(SqliteLogStore::create(medium_.location(), test_identity).ok());
  ASSERT_TRUE(medium_.reopen_after_crash().ok());
  EXPECT_EQ(observe(medium_.store()).value(), content_);
}

TEST_F(SqliteLog, OpenReportsMissingLog) {
  FaultyDisk empty{Random(1)};
  const auto opened = SqliteLogStore::open({empty, "", medium_.location().vfs}, test_identity);
  ASSERT_FALSE(opened.ok());
  EXPECT_EQ(opened.error().fault, Fault::not_found);
}

TEST_F(SqliteLog, RejectsWrongIdentity) {
  EXPECT_EQ(open_fault({ClusterId(8), NodeId(11)}), Fault::wrong_identity);
  EXPECT_EQ(open_fault({ClusterId(7), NodeId(12)}), Fault::wrong_identity);
}

TEST_F(SqliteLog, RejectsSecondOpen) {
  const auto second = SqliteLogStore::open(medium_.location(), test_identity);
  ASSERT_FALSE(second.ok());
  EXPECT_EQ(second.error().fault, Fault::failed);
  EXPECT_THAT(second.error().message, ::testing::HasSubstr("another vow"));
  append(1);
  EXPECT_EQ(observe(medium_.store()).value(), content_) << "the first store must be unaffected";
}

TEST_F(SqliteLog, DetectsMissingFile) {
  append(3);
  for (const char* name : {log_database_name, log_wal_name, log_witness_name}) {
    FaultyDisk copy{Random(1)};
    copy.copy_from(disk());
    remove_file(name);
    EXPECT_EQ(open_fault(), Fault::corrupt) << name;
    EXPECT_FALSE(SqliteLogStore::create(medium_.location(), test_identity).ok())
        << name << ": a new log would hide the loss";
    ASSERT_TRUE(medium_.open_copy_of(copy, test_identity).ok());
  }
}

TEST_F(SqliteLog, DetectsTruncatedFile) {
  append(10, 100);
  for (const char* name : {log_database_name, log_wal_name, log_witness_name}) {
    FaultyDisk copy{Random(1)};
    copy.copy_from(disk());
    for (const std::uint64_t remaining : {0u, 1u, 512u}) {
      medium_.close();
      auto file = disk().open(name, Disk::OpenMode::existing);
      if ((*file)->size().value() <= remaining) continue;
      ASSERT_TRUE((*file)->truncate(remaining).ok());
      const auto opened = SqliteLogStore::open(medium_.location(), test_identity);
      // One witness sector is enough. The other only protects against a torn write.
      if (name == std::string(log_witness_name) && remaining == 512) continue;
      ASSERT_FALSE(opened.ok()) << name << " of " << remaining << " bytes";
      EXPECT_EQ(opened.error().fault, Fault::corrupt) << name << " of " << remaining << " bytes";
      ASSERT_TRUE(medium_.open_copy_of(copy, test_identity).ok());
    }
    ASSERT_TRUE(medium_.open_copy_of(copy, test_identity).ok());
  }
}

// SQLite treats this as a torn tail and opens without the last commit.
TEST_F(SqliteLog, DetectsCorruptLastCommit) {
  append(4);
  medium_.close();
  auto wal = disk().open(log_wal_name, Disk::OpenMode::existing);
  const WalScan scan = scan_wal(**wal, small_geometry.page_bytes).value();
  disk().flip_bit(log_wal_name, scan.end * 8 - 1);
  EXPECT_EQ(scan_wal(**wal, small_geometry.page_bytes).value().commits, scan.commits - 1)
      << "only the witness can detect this";
  EXPECT_EQ(open_fault(), Fault::corrupt);
}

TEST_F(SqliteLog, DetectsCorruptEarlierCommitWithStaleWitness) {
  append(4);
  const std::string old = witness();
  append(3);
  medium_.close();
  overwrite(log_witness_name, 0, old);
  disk().flip_bit(log_wal_name, std::uint64_t{100} * 8);
  EXPECT_EQ(open_fault(), Fault::corrupt);
}

TEST_F(SqliteLog, DetectsCorruptWalHeaderWithStaleWitness) {
  checkpoint_and_reset_wal();
  ASSERT_TRUE(medium_.open().ok());
  const std::string old = witness();
  append(4);
  medium_.close();
  overwrite(log_witness_name, 0, old);
  disk().flip_bit(log_wal_name, std::uint64_t{20} * 8);
  EXPECT_EQ(open_fault(), Fault::corrupt);
}

TEST_F(SqliteLog, DetectsMissingRow) {
  append(5);
  run_sql("DELETE FROM runs WHERE last = 3");
  EXPECT_EQ(open_fault(), Fault::corrupt);
}

// The old row has a valid index and checksum but belongs to a truncated history.
TEST_F(SqliteLog, DetectsStaleRow) {
  append(3);
  const std::vector<Entry> old = medium_.store().read(Index(3), 1).value();
  write({.truncate_from = Index(2)});
  append(3);
  const std::string record = encode_run(old, 0).record;
  std::string hex;
  for (const char byte : record) hex += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  run_sql("UPDATE runs SET record = x'" + hex + "' WHERE last = 3");
  EXPECT_EQ(open_fault(), Fault::corrupt);
}

TEST_F(SqliteLog, RejectsModifiedDatabaseHeader) {
  append(2);
  checkpoint_and_reset_wal();
  overwrite(log_database_name, 18, "\x01\x01");  // switches the database out of WAL mode
  EXPECT_EQ(open_fault(), Fault::corrupt);
}

// A corrupt freelist could later cause live entries to be overwritten.
TEST_F(SqliteLog, RejectsCorruptFreelist) {
  append(2);
  checkpoint_and_reset_wal();
  overwrite(log_database_name, 36, std::string("\0\0\0\1", 4));  // the count of free pages
  EXPECT_EQ(open_fault(), Fault::corrupt);
}

TEST_F(SqliteLog, ClearsTornTailAfterFullDisk) {
  append(2);
  disk().set_full(true);
  const LogWrite large{.entries = {next_entry(40'000)}};
  ASSERT_EQ(medium_.store().write({&large, 1}).error().fault, Fault::no_space);
  disk().set_full(false);
  append(1);
  auto wal = disk().open(log_wal_name, Disk::OpenMode::existing);
  EXPECT_FALSE(scan_wal(**wal, small_geometry.page_bytes)->has_torn_tail)
      << "a second torn tail would look like corruption";
}

// The sync failed, so the batch was not acknowledged, but it is in the page cache. Once recovery has exposed
// the batch, it must be durable.
TEST_F(SqliteLog, RecoveredStateIsDurable) {
  for (int attempt = 0; attempt < 20; ++attempt) {
    const LogWrite failing_write{.entries = {next_entry()}};
    medium_.fail_next(LogMedium::Call::sync);
    ASSERT_FALSE(medium_.store().write({&failing_write, 1}).ok());
    ASSERT_TRUE(medium_.reopen_after_crash().ok());
    const LogModel found = observe(medium_.store()).value();
    disk().lose_power(FaultyDisk::PowerLoss::drop_all);
    medium_.close();
    ASSERT_TRUE(medium_.open().ok());
    ASSERT_EQ(observe(medium_.store()).value(), found) << "attempt " << attempt;
    content_ = found;
  }
  EXPECT_GT(content_.entries.size(), 0u) << "no batch was recovered from the page cache";
}

TEST_F(SqliteLog, FileSizesStayBounded) {
  std::uint64_t bytes_at_half = 0;
  for (int i = 0; i < 6000; ++i) {
    LogWrite both{.entries = {next_entry(400)}};
    if (content_.entries.size() == 40) both.compact_to = content_.entries[29].position();
    write(both);
    if (i == 3000) bytes_at_half = disk().bytes_used();
  }
  EXPECT_GT(medium_.sqlite_store().stats().checkpoints, 100u);
  EXPECT_LE(disk().bytes_used(), bytes_at_half + (256u << 10)) << "garbage accumulates";
  EXPECT_LE(disk().peek(log_wal_name)->size(), small_geometry.wal_bytes);
}

TEST_F(SqliteLog, ShrinksWalAfterLargeBatch) {
  append(1, 200'000);
  EXPECT_GT(disk().peek(log_wal_name)->size(), 200'000u);
  append(2);
  EXPECT_EQ(disk().peek(log_wal_name)->size(), small_geometry.wal_bytes);
}

TEST_F(SqliteLog, SkipsCheckpointWhileDiskIsFull) {
  disk().set_capacity(disk().bytes_used() + (8u << 10));
  LogWrite failing_write;
  for (;;) {
    failing_write = {.entries = {next_entry(300)}};
    const auto written = medium_.store().write({&failing_write, 1});
    if (!written.ok()) {
      EXPECT_EQ(written.error().fault, Fault::no_space);
      break;
    }
    content_.apply(failing_write);
  }
  EXPECT_GT(medium_.sqlite_store().stats().skipped_checkpoints, 0u);
  EXPECT_EQ(observe(medium_.store()).value(), content_);
  disk().heal();
  write(failing_write);
  append(100);
  ASSERT_TRUE(medium_.reopen_after_power_loss().ok());
  EXPECT_EQ(observe(medium_.store()).value(), content_);
}

// Uses SQLite's default VFS and its locks.
class SqliteLogOnPosix : public ::testing::Test {
 protected:
  SqliteLogOnPosix() {
    std::filesystem::create_directories(directory_);
    disk_ = std::move(*PosixDisk::open_directory(directory_));
  }
  ~SqliteLogOnPosix() override { std::filesystem::remove_all(directory_); }
  [[nodiscard]] LogLocation location() { return {*disk_, directory_ + "/"}; }

  std::string directory_ = ::testing::TempDir() + "vow_sqlite_log." + std::to_string(::getpid());
  std::unique_ptr<PosixDisk> disk_;
};

TEST_F(SqliteLogOnPosix, MatchesModelOnRandomHistories) {
  ASSERT_TRUE(SqliteLogStore::create(location(), test_identity, small_geometry).ok());
  auto store = SqliteLogStore::open(location(), test_identity);
  ASSERT_TRUE(store.ok()) << store.error().message;
  LogModel model;
  Random random(3);
  for (int iteration = 0; iteration < 200; ++iteration) {
    const std::vector<LogWrite> batch = random_batch(random, model);
    ASSERT_TRUE((*store)->write(batch).ok());
    for (const LogWrite& write : batch) model.apply(write);
    if (random.chance(0.2)) {
      store->reset();
      store = SqliteLogStore::open(location(), test_identity);
      ASSERT_TRUE(store.ok()) << store.error().message;
    }
    ASSERT_EQ(observe(**store).value(), model);
  }
}

TEST_F(SqliteLogOnPosix, RejectsSecondOpen) {
  ASSERT_TRUE(SqliteLogStore::create(location(), test_identity).ok());
  const auto first = SqliteLogStore::open(location(), test_identity);
  ASSERT_TRUE(first.ok()) << first.error().message;
  const auto second = SqliteLogStore::open(location(), test_identity);
  ASSERT_FALSE(second.ok());
  EXPECT_THAT(second.error().message, ::testing::HasSubstr("another vow"));
}

TEST(LogRecords, RejectsOtherVersion) {
  std::string record = encode_state({});
  record[0] = 1;
  record.resize(record.size() - sizeof(std::uint64_t));
  ByteWriter sum;
  sum.u64(checksum(record));
  EXPECT_EQ(decode_state(record + sum.view()).error().fault, Fault::wrong_version);
}

TEST(LogRecords, ReportsFlippedVersionAsCorruption) {
  std::string record = encode_state({});
  record[0] ^= 2;
  EXPECT_EQ(decode_state(record).error().fault, Fault::corrupt);
}

}  // namespace
}  // namespace vow::storage
