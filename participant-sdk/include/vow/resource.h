/// @file
/// A named database or service that this process serves. The coordinator may ask it to end branches.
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

/// Where rows are asked for: in a transaction, or in a step of a tcc action, which is told its branch_info.
class VOW_EXPORT row_scope {
 public:
  /// In a transaction.
  row_scope(tx& of);
  /// In a step.
  row_scope(const branch_info& of) : step_(&of) {}

 private:
  friend class resource;
  sdk::transaction* transaction_ = nullptr;
  const branch_info* step_ = nullptr;
};

/// Thread-safe. It must be destroyed before its client, and after all transactions that use it.
class VOW_EXPORT resource {
 public:
  /// `name` has at most 64 characters. All processes that serve the resource use the same name.
  resource(client& of, std::string name, std::unique_ptr<database> in);
  /// A service without a database: no transaction works in it, but it may do steps of sagas.
  resource(client& of, const std::string& name);
  /// Waits until the client no longer uses it.
  virtual ~resource();
  resource(const resource&) = delete;
  resource& operator=(const resource&) = delete;

  /// As it was given.
  [[nodiscard]] const std::string& name() const { return name_; }

  /// The branch of this resource in `of`. The first call begins it.
  [[nodiscard]] branch& branch_in(tx& of);

  // Rows: `key` names one row of `table`. Work in the database itself needs none of this; it is for what happens between
  // reading a row and writing it. All of them throw conflict, or a retryable rolled_back if others hold the row for too
  // long. After that the transaction can only be rolled back. The locks of a step end with it.

  /// Locks a row for writing, until the transaction has ended. False: there is none.
  [[nodiscard]] bool lock(row_scope in, const std::string& table, const row_key& key);
  /// Locks several, in an order that is the same for all who lock them, so that no two wait for each other. Returns how
  /// many there are.
  std::size_t lock_all(row_scope in, const std::string& table, std::vector<row_key> keys);
  /// For a row that was read without a lock, and is not written: the transaction commits only if its version is still
  /// the one that was read. This is checked, and the row is locked, when the work is done; in a step, at once.
  void expect(row_scope in, const std::string& table, const row_key& key, const column_value& version);
  /// For a row that is written: throws conflict unless its version, a number, is still the one that was read, and adds 1 to
  /// it.
  void advance(row_scope in, const std::string& table, const row_key& key, const column_value& version);

  /// Has the database check a named lock: throws lock_lost if a later holder has fenced here, and keeps later holders waiting
  /// in their own fence() until this transaction has ended. Call it before the first read, in each database that the lock
  /// protects. The first call makes the table vow_fence, if it is not there.
  void fence(tx& in, const vow::lock& held);
  /// Likewise, for a service that was sent the name and the token by the holder.
  void fence(tx& in, const std::string& lock_name, std::uint64_t token);

  /// Adds an action with effects outside of the database, which only keeps the action's record. Add it before
  /// the work begins. Throws misuse if the database keeps no records.
  [[nodiscard]] action hooks(std::string name, hook prepare, hook commit, hook rollback);

  // Each of these adds a step of sagas, which call it "<name of the resource>/<of_name>". Without `undo`, no saga may take it
  // before its pivot, unless the saga says that the step has no effect. resource_of has a third kind, in the database alone.

  /// Its effects are outside of all databases. So it may run more than once, also after it was undone: make it, and `undo`,
  /// idempotent by branch_info::id(). If a saga turns back before it has heard of the step's end, `undo` finds nothing in
  /// `bytes`. The step and `undo` get the same id: add a suffix for `undo` before using it as another service's idempotency key.
  void saga_step(std::string of_name, hook work, hook undo = {});
  using transaction_step = std::function<void(tx& in, const branch_info& about, std::string& bytes)>;
  /// It is a whole transaction, in as many databases and services as it needs, and so is `undo`. They may be tried several
  /// times, but each is committed once. What follows them begins when all databases have committed.
  /// Add it to the resource that is destroyed first of those that it uses: that waits until the work has ended.
  void saga_transaction(std::string of_name, transaction_step work, transaction_step undo = {});

 protected:
  /// As hooks(), but for a tcc action. Each function is also given what the program works with.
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
  std::string fence_table_;  // guarded by it; empty before the first fence
  std::once_flag first_action_;
  std::shared_ptr<sdk::Actions> actions_;
  std::atomic<bool> has_actions_{false};
};

/// A resource whose programs work with `Handle`, which is their driver's own: pqxx::dbtransaction&, MYSQL* or
/// sqlite3*.
template <class Handle>
class resource_of : public resource {
 public:
  using resource::resource;

  /// The database, as this transaction sees it. Valid until the transaction's function returns; each call returns
  /// the same.
  [[nodiscard]] Handle enlist(tx& in) { return handle_of(branch_in(in).handle()); }

  using step = std::function<void(Handle db, const branch_info& about, std::string& bytes)>;
  /// Adds an action of the program in this database: see action.h. Add it before the work begins.
  [[nodiscard]] action tcc(std::string of_name, step attempt, step confirm, step cancel) {
    return tcc_of(std::move(of_name), erased(std::move(attempt)), erased(std::move(confirm)),
                  erased(std::move(cancel)));
  }
  /// Adds a step of sagas that works in this database, in one local transaction with its record: it takes effect once.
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
