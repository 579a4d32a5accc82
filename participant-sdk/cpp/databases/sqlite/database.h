// This process's single connection to a database file.
//
// There is only one because SQLite before 3.51.3 can corrupt a WAL database that several connections use, and
// because SQLite has a single writer anyway. A branch holds the connection from its first statement until it
// is prepared or finished. Phase two, which is brief, runs between branches.
//
// Hooks ensure that only the adapter commits on this connection, even if the application keeps a prepared
// statement after its branch has finished.
//
// Thread-safe, except for the methods that require a `lease`.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include <sys/stat.h>
#include <unistd.h>

#include "common/base/scope_exit.h"
#include "participant-sdk/cpp/databases/sqlite/api.h"
#include "participant-sdk/cpp/databases/sqlite/connection_queue.h"
#include "participant-sdk/cpp/databases/sqlite/tables.h"
#include "participant-sdk/cpp/databases/sqlite/write_set.h"
#include "participant-sdk/cpp/support/owner_process.h"

#include "vow/doctor.h"
#include "vow/sqlite/options.h"

namespace vow::sqlite {

class Database {
 public:
  using Clock = ConnectionQueue::Clock;

  explicit Database(std::string path, options opts = {});
  ~Database();
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] const options& config() const { return options_; }

  // Exclusive use of the connection for the lifetime of this object. The constructors throw on timeout.
  class Lease {
   public:
    // Waits in the queue to begin work. Stops waiting if `stop` is requested.
    Lease(Database& db, ConnectionQueue::Ticket& ticket, Clock::time_point until, const std::string& xid,
          const std::stop_token& stop);
    // Acquires the connection with priority, for the adapter's own operations.
    Lease(Database& db, Clock::time_point until, const std::string& xid);
    ~Lease() { db_.release(); }
    Lease(const Lease&) = delete;
    Lease& operator=(const Lease&) = delete;
    [[nodiscard]] sqlite3* connection() const { return db_.connection_; }
    [[nodiscard]] Engine& cached() const { return *db_.engine_; }

   private:
    Database& db_;
  };

  // The following methods require a lease.

  [[nodiscard]] Tables& schema() { return tables_; }
  [[nodiscard]] bool foreign_keys() const { return foreign_keys_; }
  // Runs `work` as the adapter, bypassing the authorizer and the hooks.
  template <class Work>
  auto as_adapter(Work&& work) {
    const std::thread::id previous = adapter_thread_.exchange(std::this_thread::get_id());
    const ScopeExit restore([&] { adapter_thread_ = previous; });
    return work();
  }
  // Allows the application's statements for transaction `xid`. Records the keys that they modify in `writes`,
  // unless it is null.
  void begin_work(const std::string& xid, WriteSet* writes) {
    is_active_ = true;
    writes_ = writes;
    rejection_reason_.clear();
    xid_ = xid;

    const std::lock_guard lock(mutex_);
    if (writes != nullptr) active_xid_ = xid;
  }

  // Executes a row request. The row is implicitly locked, since there are no other writers. Throws
  // sql::failure if the request is invalid or a message, and EngineError for other failures.
  [[nodiscard]] bool execute_row_request(const row_request& request) const;
  // Throws if the application has replaced a hook, since changes may then have gone unrecorded.
  void check_hooks(const std::string& xid);

  // Returns the reason why the authorizer last rejected a statement.
  [[nodiscard]] const std::string& rejection_reason() const { return rejection_reason_; }
  // Returns the current or most recent transaction.
  [[nodiscard]] const std::string& xid() const { return xid_; }

  // The following members do not require a lease.

  // Returns the database that owns `connection`, or null.
  [[nodiscard]] static const Database* find(const sqlite3* connection);
  // Returns false in a child process after fork(), which must not use the connection.
  [[nodiscard]] bool is_owner_process() const { return process_.is_current(); }

  // Returns true if a branch of the transaction is active.
  [[nodiscard]] bool has_branch_of(const std::string& xid) {
    const std::lock_guard lock(mutex_);
    return active_xid_ == xid;
  }
  // Returns the queue of threads waiting to begin work.
  [[nodiscard]] ConnectionQueue& queue() { return queue_; }

 private:
  void throw_if_unusable(const std::vector<finding>& found) const;
  void open();
  void configure();
  void install_hooks();
  // set_hooks() returns the user data of the previous preupdate and commit hooks.
  using Hooks = std::pair<void*, void*>;
  Hooks set_hooks();
  void close() noexcept;
  void claim();
  void release();
  void throw_if_forked() const;
  [[nodiscard]] bool is_adapter_thread() const { return adapter_thread_ == std::this_thread::get_id(); }

  static int authorize(void* self, int action, const char* first, const char* second, const char* db_name,
                       const char* inner) noexcept;

  using Identity = std::pair<dev_t, ino_t>;
  struct Registry;
  static Registry& registry();

  const std::string path_;
  const options options_;
  const sdk::OwnerProcess process_;
  sqlite3* connection_ = nullptr;
  std::unique_ptr<Engine> engine_;  // wraps connection_
  Identity identity_{};
  bool claimed_ = false;
  bool has_hooks_ = false;
  bool foreign_keys_ = false;

  ConnectionQueue queue_;
  std::mutex mutex_;        // guards active_xid_
  std::string active_xid_;  // transaction of the active branch; empty if none

  // Accessed only by the holder of the lease.
  Tables tables_;
  std::atomic<std::thread::id> adapter_thread_{};  // the thread inside as_adapter(), if any
  bool is_active_ = false;
  WriteSet* writes_ = nullptr;
  std::string rejection_reason_;
  std::string xid_;
};

// A resource fails to start if either of these returns an error finding.
[[nodiscard]] std::vector<finding> check_library();
[[nodiscard]] std::vector<finding> check_settings(Engine& conn);

}  // namespace vow::sqlite
