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
#include <chrono>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include <sys/stat.h>
#include <unistd.h>

#include "participant-sdk/databases/sqlite/api.h"
#include "participant-sdk/databases/sqlite/connection_queue.h"
#include "participant-sdk/databases/sqlite/tables.h"
#include "participant-sdk/databases/sqlite/write_set.h"
#include "participant-sdk/support/scope_exit.h"

#include "vow/doctor.h"
#include "vow/sqlite/options.h"

namespace vow::sqlite {

class database {
 public:
  using clock = line::clock;

  explicit database(std::string path, options how = {});
  ~database();
  database(const database&) = delete;
  database& operator=(const database&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] const options& how() const { return how_; }

  // Exclusive use of the connection for the lifetime of this object. The constructors throw on timeout.
  class turn {
   public:
    // Waits in the queue to begin work. Stops waiting if `stop` is requested.
    turn(database& of, line::place& as, clock::time_point until, const std::string& xid,
         const std::stop_token& stop);
    // Acquires the connection with priority, for the adapter's own operations.
    turn(database& of, clock::time_point until, const std::string& xid);
    ~turn() { of_.give_back(); }
    turn(const turn&) = delete;
    turn& operator=(const turn&) = delete;
    [[nodiscard]] sqlite3* connection() const { return of_.connection_; }
    [[nodiscard]] engine& on() const { return *of_.engine_; }

   private:
    database& of_;
  };

  // The following methods require a lease.

  [[nodiscard]] tables& known() { return tables_; }
  [[nodiscard]] bool foreign_keys() const { return foreign_keys_; }
  // Runs `work` as the adapter, bypassing the authorizer and the hooks.
  template <class Work>
  auto as_vow(Work&& work) {
    const std::thread::id before = as_vow_.exchange(std::this_thread::get_id());
    const sdk::AtExit restore([&] { as_vow_ = before; });
    return work();
  }
  // Allows the application's statements for transaction `xid`. Records the keys that they modify in `writes`,
  // unless it is null.
  void begin_work(const std::string& xid, touched* noting) {
    is_at_work_ = true;
    noting_ = noting;
    refusal_.clear();
    xid_ = xid;
    const std::lock_guard lock(mutex_);
    if (noting != nullptr) branch_of_ = xid;
  }

  // Executes a row request. The row is implicitly locked, since there are no other writers. Throws
  // sql::failure if the request is invalid, and engine_error for other failures.
  [[nodiscard]] bool ask(const row_request& about) const;
  // Throws if the application has replaced a hook, since changes may then have gone unrecorded.
  void check_hooks(const std::string& xid);

  // Returns the reason why the authorizer last rejected a statement.
  [[nodiscard]] const std::string& refusal() const { return refusal_; }
  // Returns the current or most recent transaction.
  [[nodiscard]] const std::string& xid() const { return xid_; }

  // The following members do not require a lease.

  // Returns the database that owns `connection`, or null.
  [[nodiscard]] static const database* of(const sqlite3* connection);
  // Returns false in a child process after fork(), which must not use the connection.
  [[nodiscard]] bool is_of_this_process() const { return ::getpid() == process_; }

  // Returns true if a branch of the transaction is active.
  [[nodiscard]] bool has_branch_of(const std::string& xid) {
    const std::lock_guard lock(mutex_);
    return branch_of_ == xid;
  }
  // Returns the queue of threads waiting to begin work.
  [[nodiscard]] line& waiting() { return waiting_; }
  // Requests that the next writer create vow_fence first. This is deferred because there is only one
  // connection and a branch must not change the schema.
  std::atomic<bool> wants_fence_table{false};

 private:
  void refuse(const std::vector<finding>& found) const;
  void open();
  void set_up();
  void install_hooks();
  // set_hooks() returns the user data of the previous preupdate and commit hooks.
  using hooks = std::pair<void*, void*>;
  hooks set_hooks();
  void close() noexcept;
  void claim();
  void give_back();
  void check_process() const;
  [[nodiscard]] bool works_as_vow() const { return as_vow_ == std::this_thread::get_id(); }

  static int authorize(void* self, int action, const char* first, const char* second, const char* in,
                       const char* inner) noexcept;

  using identity = std::pair<dev_t, ino_t>;
  struct Registry;
  static Registry& all();

  const std::string path_;
  const options how_;
  const pid_t process_ = ::getpid();
  sqlite3* connection_ = nullptr;
  std::unique_ptr<engine> engine_;  // wraps connection_
  identity identity_{};
  bool claimed_ = false;
  bool has_hooks_ = false;
  bool foreign_keys_ = false;

  line waiting_;
  std::mutex mutex_;       // guards active_xid_
  std::string branch_of_;  // transaction of the active branch; empty if none

  // Accessed only by the holder of the lease.
  tables tables_;
  std::atomic<std::thread::id> as_vow_{};  // the thread inside as_adapter(), if any
  bool is_at_work_ = false;
  touched* noting_ = nullptr;
  std::string refusal_;
  std::string xid_;
};

// A resource fails to start if either of these returns an error finding.
[[nodiscard]] std::vector<finding> check_library();
[[nodiscard]] std::vector<finding> check_settings(engine& on);

}  // namespace vow::sqlite
