/// @file
/// Resources: the named databases and services whose branches this process runs and finishes.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "vow/action.h"
#include "vow/database.h"
#include "vow/doctor.h"
#include "vow/export.h"
#include "vow/row.h"

namespace vow {

class client;
class lock;
class tx;
namespace sdk {
class Actions;
class client_core;
enum class Runs : std::uint8_t;
class transaction;
}  // namespace sdk

/// The scope of a row operation: a transaction, or an action's callback identified by its branch_info.
class VOW_EXPORT row_scope {
 public:
  /// Constructs the scope of a transaction.
  row_scope(tx& of);
  /// Constructs the scope of an action's callback.
  row_scope(const branch_info& of) : step_(&of) {}

 private:
  friend class resource;
  sdk::transaction* transaction_ = nullptr;
  const branch_info* step_ = nullptr;
};

/// A named database or service. Thread-safe. It must be destroyed after the transactions that use it and
/// before its client.
class VOW_EXPORT resource {
 public:
  /// Registers a database. `name` has 1 to 64 characters and must be the same in all processes that serve the
  /// resource.
  resource(client& of, std::string name, std::unique_ptr<database> in);
  /// Registers a service without a database. It can run saga steps but cannot be enlisted in transactions.
  resource(client& of, const std::string& name);
  /// Unregisters the resource and waits until the client no longer uses it.
  virtual ~resource();
  resource(const resource&) = delete;
  resource& operator=(const resource&) = delete;

  /// Returns the name of the resource.
  [[nodiscard]] const std::string& name() const { return name_; }

  /// Returns this resource's branch of `txn`. The first call begins the branch.
  [[nodiscard]] branch& branch_in(tx& of);

  // The row operations below protect read-modify-write sequences; single SQL statements do not need them.
  // `key` identifies one row of `table`. They throw conflict, or a retryable rolled_back on a lock timeout,
  // after which the transaction can only be rolled back. Locks taken in an action's callback are released
  // with its local transaction.

  /// Locks a row exclusively until the transaction finishes. Returns false if the row does not exist.
  [[nodiscard]] bool lock(row_scope in, const std::string& table, const row_key& key);
  /// Locks several rows in key order, which prevents deadlocks between callers. Returns the number of rows
  /// that exist.
  std::size_t lock_all(row_scope in, const std::string& table, std::vector<row_key> keys);
  /// Makes the commit depend on a row that was read without a lock and is not written: the row must still
  /// have `version`. The row is checked and locked just before prepare, or immediately in an action's
  /// callback.
  void expect(row_scope in, const std::string& table, const row_key& key, const column_value& version);
  /// Increments the integer version of a row that the caller writes. Throws conflict if the row no longer has
  /// `version`.
  void advance(row_scope in, const std::string& table, const row_key& key, const column_value& version);

  /// Checks a named lock's fencing token in the database. Throws lock_lost if a later holder has already
  /// fenced this database; otherwise blocks later holders in fence() until this transaction finishes. Call it
  /// before the first read in each database that the lock protects. The first call creates the table
  /// vow_fence if necessary.
  void fence(tx& in, const vow::lock& held);
  /// Same as above, for a service that received the lock's name and token from the holder.
  void fence(tx& in, const std::string& lock_name, std::uint64_t token);

  /// Registers an action with effects outside the database, which stores only the action's state. Call it at
  /// startup. Throws misuse if the database does not support actions.
  [[nodiscard]] action hooks(std::string name, hook prepare, hook commit, hook rollback);

  // The functions below register a saga step as "<resource name>/<step_name>". A step without `compensate`
  // may precede the pivot only if the saga declares that it has no effect. basic_resource adds a third kind
  // of step, which runs in one database.

  /// Registers a saga step with effects outside any database. `execute` may run more than once, even after
  /// compensation, so make both callbacks idempotent by branch_info::id(). Both get the same id, so add a
  /// suffix in `compensate` before using it as another service's idempotency key. If the saga is aborted
  /// before the step's result is known, `compensate` receives an empty `payload`.
  void saga_step(std::string of_name, hook work, hook undo = {});
  using transaction_step = std::function<void(tx& in, const branch_info& about, std::string& bytes)>;
  /// Registers a saga step whose callbacks each run as a distributed transaction. Each may be attempted
  /// several times but commits only once. The next step starts after all databases have committed. Register
  /// it on whichever of its resources is destroyed first, because that destructor waits for the running step.
  void saga_transaction(std::string of_name, transaction_step work, transaction_step undo = {});

 protected:
  /// A type-erased action callback. `handle` points to the database driver's handle.
  using raw_step = std::function<void(void* handle, const branch_info&, std::string& bytes)>;
  /// Registers a TCC action.
  [[nodiscard]] action tcc_of(std::string name, raw_step attempt, raw_step confirm, raw_step cancel);
  /// Registers a saga step that runs in this database.
  void saga_step_of(std::string name, raw_step work, raw_step undo);

 private:
  [[nodiscard]] bool ask(row_scope in, const row_request& about);
  void rely_on(row_scope in, const row_request& about);
  friend class action;
  friend class sdk::transaction;
  friend std::vector<finding> doctor(resource& of);
  [[nodiscard]] sdk::Actions& actions();
  [[nodiscard]] std::shared_ptr<const void> what_branches_use() const;
  [[nodiscard]] action add(record::kind kind, std::string name, raw_step attempt, raw_step confirm,
                           raw_step cancel);
  void add_step(sdk::Runs runs, std::string name, raw_step work, raw_step undo);

  std::shared_ptr<sdk::client_core> core_;
  const std::string name_;
  std::shared_ptr<database> database_;
  std::mutex fence_mutex_;
  std::string fence_table_;  // guarded by fence_mutex_; empty until the first fence()
  std::once_flag first_action_;
  std::shared_ptr<sdk::Actions> actions_;
  std::atomic<bool> has_actions_{false};
};

/// A resource that exposes its driver's native `Handle`: pqxx::dbtransaction&, MYSQL* or sqlite3*.
template <class Handle>
class resource_of : public resource {
 public:
  using resource::resource;

  /// Enlists the database in `txn` and returns the branch's handle. Repeated calls return the same handle,
  /// which is valid until the transaction's body returns.
  [[nodiscard]] Handle enlist(tx& in) { return handle_of(branch_in(in).handle()); }

  using step = std::function<void(Handle db, const branch_info& about, std::string& bytes)>;
  /// Registers a TCC action in this database (see action.h). Call it at startup.
  [[nodiscard]] action tcc(std::string of_name, step attempt, step confirm, step cancel) {
    return tcc_of(std::move(of_name), erased(std::move(attempt)), erased(std::move(confirm)),
                  erased(std::move(cancel)));
  }
  /// Registers a saga step that runs in this database. It commits in one local transaction with its barrier
  /// row, so it takes effect exactly once.
  void saga_step(std::string of_name, step work, step undo = {}) {
    saga_step_of(std::move(of_name), erased(std::move(work)), erased(std::move(undo)));
  }

 private:
  [[nodiscard]] static Handle handle_of(void* is) {
    if constexpr (std::is_reference_v<Handle>) {
      return *static_cast<std::remove_reference_t<Handle>*>(is);
    } else {
      return static_cast<Handle>(is);
    }
  }
  [[nodiscard]] static raw_step erased(step of) {
    if (!of) return {};
    return [of = std::move(of)](void* handle, const branch_info& about, std::string& bytes) {
      of(handle_of(handle), about, bytes);
    };
  }
};

}  // namespace vow
