// SQLite's backup API reads through the reader's open transaction, so it copies the snapshot of the hold.
#include <chrono>
#include <memory>
#include <string>

#include <unistd.h>

#include "cli/databases/dump/directory.h"
#include "cli/databases/dump/plan.h"
#include "database-tools/participant_database.h"

#include "vow/sqlite.h"

namespace vow::cli {
namespace {

constexpr int sqlite_pages_per_step = 1'024;

vow::error sqlite_copy_failed(const std::string& path, int result) {
  return dump_failed("SQLite cannot copy the database to " + path + ": " + sqlite3_errstr(result),
                     "Check the database and the free space, and repeat the dump.");
}

void run_on_sqlite_copy(sqlite3* copy, const DumpRequest& request, const char* statement) {
  const int result = sqlite3_exec(copy, statement, nullptr, nullptr, nullptr);
  if (result != SQLITE_OK) throw sqlite_copy_failed(request.path, result);
}

void copy_sqlite_pages(sqlite3* source, sqlite3* copy, const DumpRequest& request) {
  const std::unique_ptr<sqlite3_backup, int (*)(sqlite3_backup*)> copying(
      sqlite3_backup_init(copy, "main", source, "main"), sqlite3_backup_finish);
  if (!copying) throw sqlite_copy_failed(request.path, sqlite3_errcode(copy));

  int result = SQLITE_OK;
  while (result == SQLITE_OK) {
    if (request.stop.stop_requested()) throw dump_interrupted();
    result = sqlite3_backup_step(copying.get(), sqlite_pages_per_step);
  }
  if (result != SQLITE_DONE) throw sqlite_copy_failed(request.path, result);
}

void write_sqlite_copy(sqlite3* source, const DumpRequest& request) {
  ::close(create_dump_file(request.path));
  sqlite3* opened = nullptr;
  const int result = sqlite3_open_v2(request.path.c_str(), &opened, SQLITE_OPEN_READWRITE, nullptr);
  const std::unique_ptr<sqlite3, int (*)(sqlite3*)> copy(opened, sqlite3_close);
  if (result != SQLITE_OK) throw sqlite_copy_failed(request.path, result);

  // The copy inherits WAL mode. Leave that mode, so that the dump is one file, which can be read from a read-only
  // volume. The exclusive lock avoids shared memory meanwhile, which network file systems lack.
  run_on_sqlite_copy(copy.get(), request, "PRAGMA locking_mode = EXCLUSIVE");
  copy_sqlite_pages(source, copy.get(), request);
  run_on_sqlite_copy(copy.get(), request, "PRAGMA journal_mode = DELETE");

  // The transaction of a prepared branch was undecided during the hold, so the other dumps lack it, but recovery
  // would commit it after a restore.
  discard_prepared_branches(copy.get());
}

}  // namespace

DumpPlan plan_sqlite_dump(const DumpRequest& request) {
  const read_function begin_reading = sqlite::open_reader(sqlite::linked, request.url.path, {});

  // Read the file once, so that a wrong path fails before commits are paused.
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  begin_reading(deadline)->open(deadline);

  const auto write_copy = [request](void* handle) {
    write_sqlite_copy(static_cast<sqlite3*>(handle), request);
    return std::string();
  };
  return {.begin_reading = begin_reading, .write_file = write_copy, .server_version = sqlite3_libversion()};
}

}  // namespace vow::cli
