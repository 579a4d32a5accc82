// The read-only connection of a snapshot on SQLite.
//
// A prepared branch has not changed the application's tables, and its commit is one SQLite transaction. A plain
// read transaction therefore sees all or none of each branch. The connection cannot checkpoint, so it is safe
// beside the resource's connection, even with a library that VOW-5160 warns about.
#include <algorithm>
#include <chrono>
#include <memory>
#include <new>
#include <stdexcept>
#include <utility>

#include "participant-sdk/cpp/databases/sqlite/api.h"

#include "vow/sqlite/options.h"

namespace vow::sqlite {
namespace {

class SnapshotTransaction final : public read_transaction {
 public:
  SnapshotTransaction(const std::string& path, const options& opts, time_point deadline) {
    sqlite3* opened = nullptr;
    const int result =
        api->open_v2(path.c_str(), &opened, SQLITE_OPEN_READONLY | SQLITE_OPEN_FULLMUTEX, opts.vfs);
    if (opened == nullptr) throw std::bad_alloc();
    connection_.reset(opened);
    if (result != SQLITE_OK) throw std::runtime_error(path + ": " + api->errmsg(opened));

    wait_for_locks_until(deadline);
    if (opts.on_open) opts.on_open(opened);

    // The savepoint identifies the transaction. Neither statement takes the snapshot.
    run_script(opened, "BEGIN; SAVEPOINT vow_snapshot");
  }

  // Seata does not support SQLite.
  std::vector<seata_branch> prepared_seata_branches(time_point) override { return {}; }

  void open(time_point deadline) override {
    wait_for_locks_until(deadline);
    run_script(connection_.get(), "SELECT count(*) FROM sqlite_schema");
  }

  void* begin_work() override { return connection_.get(); }

  void finish() override {
    try {
      run_script(connection_.get(), "RELEASE vow_snapshot");
    } catch (const EngineError& cause) {
      if (cause.code != SQLITE_ERROR) throw;
      throw std::runtime_error("the function has committed or rolled back");
    }
    connection_.reset();
  }

 private:
  // Rolls back first, because a statement that the application has not finalized keeps the connection open.
  struct Close {
    void operator()(sqlite3* conn) const {
      reset_statements(conn);
      (void)api->exec(conn, "ROLLBACK", nullptr, nullptr, nullptr);
      api->close_v2(conn);
    }
  };

  // In WAL mode, a reader waits only while another connection recovers the log or closes the file.
  void wait_for_locks_until(time_point deadline) {
    using std::chrono::milliseconds;
    const auto remaining = std::chrono::ceil<milliseconds>(deadline - std::chrono::steady_clock::now());
    const milliseconds timeout = std::clamp(remaining, milliseconds(0), milliseconds(5'000));
    api->busy_timeout(connection_.get(), static_cast<int>(timeout.count()));
  }

  std::unique_ptr<sqlite3, Close> connection_;
};

}  // namespace

read_function open_reader(const functions& library, std::string path, options opts) {
  bind_library(library);
  return [path = std::move(path), opts = std::move(opts)](read_transaction::time_point deadline) {
    return std::make_unique<SnapshotTransaction>(path, opts, deadline);
  };
}

}  // namespace vow::sqlite
