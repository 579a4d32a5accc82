#include "storage/log/log_database.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

namespace vow::storage {

namespace {

constexpr const char* temporary_database_name = "log.new";
constexpr std::uint32_t application_id = 0x566f774c;  // "VowL"
constexpr std::string_view runs_sql = "CREATE TABLE runs (last INTEGER PRIMARY KEY, record BLOB NOT NULL)";
constexpr std::string_view state_sql = "CREATE TABLE state (id INTEGER PRIMARY KEY, record BLOB NOT NULL)";

Failure<Error> corrupt_database(std::string_view reason) {
  return corruption(fmt::format("the log database {} is corrupt: {}", log_database_name, reason));
}

Result<void> write_database(const LogLocation& location, const LogGeometry& geometry, const LogState& state) {
  // SQLite would make the file readable by all users. It keeps the mode of an existing one, also for the WAL.
  if (auto file = location.disk.open(temporary_database_name, Disk::OpenMode::create); !file)
    return Failure{file.error()};

  auto opened = Connection::open(location.sqlite_path_prefix + temporary_database_name, SQLITE_OPEN_READWRITE,
                                 location.vfs);
  if (!opened) return Failure{opened.error()};
  Connection& connection = **opened;

  const std::string settings = fmt::format(
      "PRAGMA page_size={}; PRAGMA auto_vacuum=NONE; PRAGMA encoding='UTF-8'; PRAGMA application_id={};"
      "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; BEGIN; {}; {};",
      geometry.page_bytes, application_id, runs_sql, state_sql);
  if (auto status = connection.run(settings.c_str()); !status) return status;

  Result<Statement> insert = connection.prepare("INSERT INTO state (id, record) VALUES (1, ?1)");
  if (!insert) return Failure{insert.error()};
  const std::string record = encode_state(state);
  insert->bind(1, record);
  if (auto status = insert->run(); !status) return status;

  return connection.run("COMMIT; PRAGMA wal_checkpoint(TRUNCATE)");
}

// Writes one page at a time. Linux caches a file in folios as large as the writes that created it, and walks
// the whole folio for each overwritten page. With 1 MiB writes, commits took 20% longer.
Result<void> write_zeros(Disk& disk, const std::string& name, std::uint64_t bytes) {
  Result<std::unique_ptr<File>> file = disk.open(name, Disk::OpenMode::create);
  if (!file) return Failure{file.error()};
  if (auto status = (*file)->truncate(0); !status) return status;

  const std::string zeros(4096, '\0');
  for (std::uint64_t offset = 0; offset < bytes; offset += zeros.size()) {
    const auto chunk =
        std::string_view(zeros).substr(0, std::min<std::uint64_t>(zeros.size(), bytes - offset));
    if (auto status = (*file)->write(offset, chunk); !status) return status;
  }

  return (*file)->sync();
}

Result<void> remove_temporary_files(Disk& disk) {
  const Result<std::vector<std::string>> names = disk.list();
  if (!names) return Failure{names.error()};

  for (const std::string& name : *names) {
    if (!name.starts_with(temporary_database_name)) continue;
    if (auto status = disk.remove(name); !status) return status;
  }
  return {};
}

// Verifies that SQLite's file header is unchanged since creation, apart from its counters.
// https://www.sqlite.org/fileformat2.html#the_database_header
Result<void> check_header(Connection& connection) {
  std::array<char, 100> header{};
  sqlite3_file& file = connection.main_file();
  const int code = file.pMethods->xRead(&file, header.data(), static_cast<int>(header.size()), 0);
  if (code == SQLITE_IOERR_SHORT_READ) return corrupt_database("the file is truncated");
  if (code != SQLITE_OK) return sqlite_failure(connection.handle(), code, "read the header");

  const auto big_endian = [&](std::size_t offset) {
    std::uint32_t value = 0;
    for (std::size_t i = 0; i < 4; ++i) value = value << 8 | static_cast<unsigned char>(header[offset + i]);
    return value;
  };
  const std::string_view bytes(header.data(), header.size());

  using namespace std::string_view_literals;
  const bool has_magic = bytes.substr(0, 16) == "SQLite format 3\0"sv;
  // WAL mode, no reserved bytes, and the standard payload fractions.
  const bool has_page_layout = bytes.substr(18, 6) == "\x02\x02\x00\x40\x20\x20"sv;
  // Schema format 4, and UTF-8.
  const bool has_encoding = big_endian(44) == 4 && big_endian(56) == 1;
  const bool is_vow_log = big_endian(68) == application_id;
  // No default cache size, auto-vacuum, user version or incremental vacuum, and nothing in the reserved area.
  const bool has_zeros = big_endian(48) == 0 && big_endian(52) == 0 && big_endian(60) == 0 &&
                         big_endian(64) == 0 &&
                         bytes.substr(72, 20).find_first_not_of('\0') == std::string_view::npos;

  if (!has_magic || !has_page_layout || !has_encoding || !is_vow_log || !has_zeros) {
    return corrupt_database("the header is not that of a Vow log");
  }
  return {};
}

}  // namespace

Result<bool> log_files_exist(Disk& disk) {
  const Result<bool> has_database = disk.exists(log_database_name);
  if (!has_database) return Failure{has_database.error()};

  if (*has_database) {
    for (const char* name : {log_wal_name, log_witness_name}) {
      const Result<bool> exists = disk.exists(name);
      if (!exists) return Failure{exists.error()};
      if (!*exists) {
        return corruption(
            fmt::format("{} is missing although {} exists; the log files must be copied together", name,
                        log_database_name));
      }
    }
    return true;
  }

  // Creation records one commit. A witness of more is not the remnant of an interrupted creation.
  const Result<CommitWitness> witness = CommitWitness::open(disk, log_witness_name);
  if (witness && witness->last().commits > 1) {
    return corrupt_database(fmt::format("the file is missing, but {} records {} commits", log_witness_name,
                                        witness->last().commits));
  }
  return false;
}

Result<void> create_log_files(const LogLocation& location, const LogGeometry& geometry,
                              const LogState& state) {
  Disk& disk = location.disk;
  if (auto status = remove_temporary_files(disk); !status) return status;

  if (auto status = write_database(location, geometry, state); !status) return status;
  Result<std::unique_ptr<File>> database = disk.open(temporary_database_name, Disk::OpenMode::existing);
  if (!database) return Failure{database.error()};
  if (auto status = (*database)->sync(); !status) return status;

  if (auto status = write_zeros(disk, log_wal_name, geometry.wal_bytes); !status) return status;
  if (auto witness = CommitWitness::create(disk, log_witness_name, geometry, state); !witness) {
    return Failure{witness.error()};
  }

  // Sync the other directory entries before the rename, which marks the creation as complete. A crash could
  // otherwise leave a database without its other files.
  if (auto status = disk.sync_directory(); !status) return status;
  if (auto status = disk.rename(temporary_database_name, log_database_name); !status) return status;
  return disk.sync_directory();
}

Result<std::unique_ptr<Connection>> connect_to_log(const LogLocation& location) {
  auto opened =
      Connection::open(location.sqlite_path_prefix + log_database_name, SQLITE_OPEN_READWRITE, location.vfs);
  if (!opened) return opened;
  Connection& connection = **opened;
  if (auto status = check_header(connection); !status) return Failure{status.error()};

  // Closing must not write, so that every open takes the same path as crash recovery.
  int is_set = 0;
  const int code = sqlite3_db_config(connection.handle(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, &is_set);
  VOW_CHECK(code == SQLITE_OK && is_set == 1, "cannot disable SQLite's checkpoint on close: code {}", code);

  // Debian's SQLite enables secure_delete by default, which overwrites deleted rows.
  const char* settings =
      "PRAGMA locking_mode=EXCLUSIVE; PRAGMA synchronous=FULL; PRAGMA wal_autocheckpoint=0;"
      "PRAGMA secure_delete=OFF; PRAGMA cache_spill=OFF; PRAGMA mmap_size=0;"
      "PRAGMA temp_store=MEMORY";
  if (auto status = connection.run(settings); !status) return Failure{status.error()};

  // The first read takes the lock and makes SQLite recover the WAL, in memory only.
  if (auto read = connection.text("SELECT count(*) FROM sqlite_schema"); !read) return Failure{read.error()};

  const Result<std::string> mode = connection.text("PRAGMA journal_mode");
  if (!mode) return Failure{mode.error()};
  if (*mode != "wal") return corrupt_database(fmt::format("unexpected journal mode {}", *mode));
  return opened;
}

Result<void> check_structure(Connection& connection) {
  Result<Statement> schema = connection.prepare("SELECT rootpage, sql FROM sqlite_schema ORDER BY rootpage");
  if (!schema) return Failure{schema.error()};

  // Page 1 holds the schema, and the root pages of the tables follow in the order of their creation.
  std::uint64_t root = 2;
  for (const std::string_view expected : {runs_sql, state_sql}) {
    const Result<bool> row = schema->step();
    if (!row) return Failure{row.error()};
    const bool matches = *row && schema->number(0) == root && schema->bytes(1) == expected;
    if (!matches) return corrupt_database("the schema is not that of a Vow log");
    ++root;
  }

  const Result<bool> more = schema->step();
  if (!more) return Failure{more.error()};
  if (*more) return corrupt_database("the schema has unexpected tables");

  const Result<std::string> check_result = connection.text("PRAGMA quick_check(1)");
  if (!check_result) return Failure{check_result.error()};
  if (*check_result != "ok") return corrupt_database(*check_result);
  return {};
}

Result<void> check_checkpointed(Connection& connection, File& wal, const WalScan& scan,
                                std::uint32_t page_bytes) {
  sqlite3_file& file = connection.main_file();
  std::string found(page_bytes, '\0');
  for (const WalPage& page : scan.checkpointed_pages) {
    const Result<std::string> expected = wal.read(page.offset, page_bytes);
    if (!expected) return Failure{expected.error()};

    // A short read means that the database file ends before this page.
    const auto offset = static_cast<sqlite3_int64>(page.number - 1) * page_bytes;
    const int code = file.pMethods->xRead(&file, found.data(), static_cast<int>(page_bytes), offset);
    if (code != SQLITE_OK && code != SQLITE_IOERR_SHORT_READ) {
      return sqlite_failure(connection.handle(), code, "read a page");
    }
    if (code != SQLITE_OK || found != *expected) {
      return corrupt_database(
          fmt::format("the header of {} has a checksum mismatch, and page {} was not checkpointed",
                      log_wal_name, page.number));
    }
  }
  return {};
}

Result<LogState> load_state(Connection& connection) {
  const Result<std::string> record = connection.text("SELECT record FROM state WHERE id = 1");
  if (!record) return Failure{record.error()};
  return decode_state(*record);
}

}  // namespace vow::storage
