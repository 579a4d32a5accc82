// The one connection of this process to a database file, and who may use it now.
//
// There is only one, because SQLite before 3.51.3 can corrupt a file in WAL mode that several connections
// use, and because the database has one writer anyway. A branch has the connection from its first statement
// to prepare() or its end. In between, prepared branches are ended, which takes a moment each.
//
// Only the adapter commits or refuses anything on this connection. The hooks ensure this, also for statements
// that a program keeps after its branch is over.
//
// Thread-safe, except for what a `turn` gives access to.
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

  // The right to use the connection, as long as this object lives. Throws if it is not granted in time.
  class turn {
   public:
    // To begin work. Ends its wait early if `stop` is requested.
    turn(database& of, line::place& as, clock::time_point until, const std::string& xid,
         const std::stop_token& stop);
    // For anything else.
    turn(database& of, clock::time_point until, const std::string& xid);
    ~turn() { of_.give_back(); }
    turn(const turn&) = delete;
    turn& operator=(const turn&) = delete;
    [[nodiscard]] sqlite3* connection() const { return of_.connection_; }
    [[nodiscard]] engine& on() const { return *of_.engine_; }

   private:
    database& of_;
  };

  // --- for whoever has the turn

  [[nodiscard]] tables& known() { return tables_; }
  [[nodiscard]] bool foreign_keys() const { return foreign_keys_; }
  // Runs `work` as work of the adapter, which may do everything.
  template <class Work>
  auto as_vow(Work&& work) {
    const std::thread::id before = as_vow_.exchange(std::this_thread::get_id());
    const sdk::AtExit restore([&] { as_vow_ = before; });
    return work();
  }
  // Permits the program's statements from now on, for that transaction. The keys that they touch are noted in
  // `noting`, unless it is null.
  void begin_work(const std::string& xid, touched* noting) {
    is_at_work_ = true;
    noting_ = noting;
    refusal_.clear();
    xid_ = xid;
    const std::lock_guard lock(mutex_);
    if (noting != nullptr) branch_of_ = xid;
  }

  // What a transaction asks of a row. No other writer is let in, so the row is locked already. Throws sql::failure
  // if the request is at fault, and engine_error otherwise.
  [[nodiscard]] bool ask(const row_request& about) const;
  // Throws if the program has replaced a hook: then its changes may not all have been noted.
  void check_hooks(const std::string& xid);

  // Why the last statement that was not authorized was refused.
  [[nodiscard]] const std::string& refusal() const { return refusal_; }
  // Of the transaction that is at work, or was last.
  [[nodiscard]] const std::string& xid() const { return xid_; }

  // --- for whoever has not

  // The one with this connection; null: none has it.
  [[nodiscard]] static const database* of(const sqlite3* connection);
  // False in the child of a fork(), which must leave the connection alone.
  [[nodiscard]] bool is_of_this_process() const { return ::getpid() == process_; }

  // Whether a branch of that transaction is at work.
  [[nodiscard]] bool has_branch_of(const std::string& xid) {
    const std::lock_guard lock(mutex_);
    return branch_of_ == xid;
  }
  // The line of those who want to begin work.
  [[nodiscard]] line& waiting() { return waiting_; }
  // The next one who begins work makes the table vow_fence first. There is one connection, and no branch may change the schema.
  std::atomic<bool> wants_fence_table{false};

 private:
  void refuse(const std::vector<finding>& found) const;
  void open();
  void set_up();
  void install_hooks();
  // Returns what was given with the earlier ones.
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
  std::unique_ptr<engine> engine_;  // of that connection
  identity identity_{};
  bool claimed_ = false;
  bool has_hooks_ = false;
  bool foreign_keys_ = false;

  line waiting_;
  std::mutex mutex_;       // guards what follows
  std::string branch_of_;  // the transaction whose keys are noted; empty: none

  // Used only by whoever has the turn.
  tables tables_;
  std::atomic<std::thread::id> as_vow_{};  // the thread that works as the adapter; none: the program works
  bool is_at_work_ = false;
  touched* noting_ = nullptr;
  std::string refusal_;
  std::string xid_;
};

// A resource does not start if one of these finds something that blocks.
[[nodiscard]] std::vector<finding> check_library();
[[nodiscard]] std::vector<finding> check_settings(engine& on);

}  // namespace vow::sqlite
