/// @file
/// Resources: the named databases and services whose branches this process runs and finishes.
#pragma once

#include <atomic>
#include <cstdint>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "vow/action.h"
#include "vow/blocking.h"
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
class ClientCore;
class ResourceRole;
enum class StepMode : std::uint8_t;
class Transaction;
}  // namespace sdk

/// The names and values of a message's headers.
using message_headers = std::vector<std::pair<std::string, std::string>>;

/// Options for one message.
struct publish_options {
  /// Locks the topic and key until the work has committed or rolled back. The messages that are published with
  /// this option are then in commit order, even if no write has taken a row's lock before.
  bool lock_key = false;
};

/// The scope of a row operation, publish() or once(): a transaction, or an action's callback identified by
/// its branch_info.
class VOW_EXPORT row_scope {
 public:
  /// Constructs the scope of a transaction.
  row_scope(tx& txn);
  /// Constructs the scope of an action's callback. Throws misuse if the callback has returned.
  row_scope(const branch_info& info);

 private:
  friend class resource;
  [[nodiscard]] std::string xid() const;
  // Returns the transaction for whose branches a message must wait, or an empty string.
  [[nodiscard]] std::string awaited_xid() const;
  [[nodiscard]] std::string traceparent() const;
  // Throws misuse unless a row in the resource would commit if and only if the scope's work does.
  void require_writable(const std::string& resource_name, std::string_view call) const;
  // Makes the transaction or callback fail with `cause`, even if the application catches it.
  void prevent_commit(const std::exception_ptr& cause) const;

  sdk::Transaction* transaction_ = nullptr;
  const branch_info* step_ = nullptr;
};

/// A named database or service. Thread-safe. It must be destroyed after the transactions that use it and
/// before its client.
class VOW_EXPORT resource {
 public:
  /// Registers a database. `name` has 1 to 64 characters and must be the same in all processes that serve the
  /// resource.
  resource(client& owner, std::string name, std::unique_ptr<database> db);
  /// Registers a service without a database. It can run saga steps but cannot be enlisted in transactions.
  ///
  /// @code
  /// vow::resource mailer{client, "mailer"};
  /// @endcode
  resource(client& owner, const std::string& name);
  /// Unregisters the resource and waits until the client no longer uses it.
  virtual ~resource();
  resource(const resource&) = delete;
  resource& operator=(const resource&) = delete;

  /// Returns the name of the resource.
  [[nodiscard]] const std::string& name() const { return name_; }

  /// Returns this resource's branch of `txn`. The first call begins the branch, and sets its mode.
  [[nodiscard]] branch& branch_for(tx& txn, access_mode mode = access_mode::read_write);

  // The row operations below protect read-modify-write sequences; single SQL statements do not need them.
  // `key` identifies one row of `table`. They throw conflict, or a retryable rolled_back on a lock timeout,
  // after which the transaction can only be rolled back. Locks taken in an action's callback are released
  // with its local transaction.

  /// Locks a row exclusively until the transaction finishes. Returns false if the row does not exist.
  ///
  /// @code
  /// if (!bank.lock(tx, "account", {{"id", 42}})) throw std::out_of_range("no such account");
  /// @endcode
  [[nodiscard]] bool lock(row_scope scope, const std::string& table, const row_key& key);
  /// Locks several rows in key order, which prevents deadlocks between callers. Returns the number of rows
  /// that exist.
  ///
  /// @code
  /// const vow::row_key payer{{"id", 42}};
  /// const vow::row_key payee{{"id", 7}};
  /// if (bank.lock_all(tx, "account", {payer, payee}) != 2) throw std::out_of_range("no such account");
  /// @endcode
  std::size_t lock_all(row_scope scope, const std::string& table, std::vector<row_key> keys);
  /// Makes the commit depend on a row that was read without a lock and is not written: the row must still
  /// have `version`. The row is checked and locked just before prepare, or immediately in an action's
  /// callback. A branch on MariaDB or MySQL changes an integer version and changes it back, which fires
  /// triggers.
  ///
  /// @code
  /// const pqxx::row tea = orders.enlist(tx).exec1("select cents, version from price where item = 'tea'");
  /// orders.expect_version(tx, "price", {{"item", "tea"}}, tea["version"].as<int>());
  /// @endcode
  void expect_version(row_scope scope, const std::string& table, const row_key& key,
                      const column_value& version);
  /// Increments the integer version of a row that the caller writes. Throws conflict if the row no longer has
  /// `version`.
  ///
  /// @code
  /// orders.advance_version(tx, "price", {{"item", "tea"}}, version_read_earlier);
  /// orders.enlist(tx).exec("update price set cents = 350 where item = 'tea'");
  /// @endcode
  void advance_version(row_scope scope, const std::string& table, const row_key& key,
                       const column_value& version);

  /// Checks a named lock's fencing token in the database. Throws lock_lost if a later holder has already
  /// fenced this database; otherwise blocks later holders in fence() until this transaction finishes. Call it
  /// before the first read in each database that the lock protects. The first call creates the table
  /// vow_fence if necessary.
  ///
  /// @code
  /// const vow::lock account = client.lock("account/42");
  /// client.run("close-account", [&](vow::tx& tx) {
  ///   bank.fence(tx, account);
  ///   bank.enlist(tx).exec("update account set is_closed = true where id = 42");
  /// });
  /// @endcode
  void fence(tx& txn, const vow::lock& held);
  /// Same as above, for a service that received the lock's name and token from the holder.
  ///
  /// @code
  /// bank.fence(tx, "account/42", std::stoull(request_headers.at("lock-token")));
  /// @endcode
  void fence(tx& txn, const std::string& lock_name, std::uint64_t token);

  // The next two functions insert a row that commits with the work of `scope`: a transaction, or a saga step,
  // compensation, confirm or cancel in this database. They throw misuse for an invalid argument, and in a
  // try, a hook or a read-only branch. After any exception, that work cannot commit. The first call creates
  // the tables if necessary. Like any insert, they may change the connection's last insert ID. See
  // docs/develop/messages.md.

  /// Publishes a message, which a relay (relay.h) delivers at least once if the work commits, and otherwise
  /// never. Returns its ID. To receive the messages of a topic and key in commit order, publish after writing
  /// or locking the row that they describe, or set publish_options::lock_key. `key` has 1 to 255 bytes of
  /// UTF-8, and `payload` at most 512 KiB.
  ///
  /// @code
  /// const int id = insert_order(orders.enlist(tx), price_cents);
  /// orders.publish(tx, "order-placed", std::to_string(id), R"({"item": "tea"})");
  /// @endcode
  std::string publish(row_scope scope, std::string_view topic, std::string_view key, std::string_view payload,
                      const message_headers& attached = {}, const publish_options& options = {});
  /// Records that `consumer` has processed the message `id`. Returns false if it has done so before, within
  /// 14 days; the caller must then skip the message's effect. Acknowledge the message only after the commit,
  /// even if it is a duplicate.
  ///
  /// @code
  /// client.run("bill", [&](vow::tx& tx) {
  ///   if (payments.once(tx, "billing", message_id)) charge(payments.enlist(tx), price_cents);
  /// });
  /// @endcode
  [[nodiscard]] bool once(row_scope scope, const std::string& consumer, const std::string& id);

  /// Registers an action with effects outside the database, which stores only the action's state. Call it at
  /// startup. Throws misuse if the database does not support actions.
  ///
  /// @code
  /// const vow::action mail = orders.hooks(
  ///     "mail", [](const vow::branch_info& info, std::string& text) { keep_draft(info.id(), text); },
  ///     [](const vow::branch_info& info, std::string&) { send_draft(info.id()); },
  ///     [](const vow::branch_info& info, std::string&) { drop_draft(info.id()); });
  /// client.run("place-order", [&](vow::tx& tx) { mail(tx, "Thank you for your order."); });
  /// @endcode
  [[nodiscard]] action hooks(std::string name, hook prepare, hook commit, hook rollback);

  // The functions below register a saga step as "<resource name>/<step_name>". A step without `compensate`
  // may precede the pivot only if the saga declares that it has no effect. basic_resource adds a third kind
  // of step, which runs in one database.

  /// Registers a saga step with effects outside any database. `execute` may run more than once, even after
  /// compensation, so make both callbacks idempotent by branch_info::id(). Both get the same id, so add a
  /// suffix in `compensate` before using it as another service's idempotency key. If the saga is aborted
  /// before the step's result is known, `compensate` receives an empty `payload`.
  ///
  /// @code
  /// vow::resource mailer{client, "mailer"};
  /// mailer.saga_step(
  ///     "draft", [](const vow::branch_info& info, std::string&) { keep_draft(info.id(), info.input); },
  ///     [](const vow::branch_info& info, std::string&) { drop_draft(info.id()); });
  /// @endcode
  void saga_step(std::string step_name, hook execute, hook compensate = {});
  using transaction_step = blocking_function<tx&, const branch_info&, std::string& /*payload*/>;
  /// Registers a saga step whose callbacks each run as a distributed transaction. Each may be attempted
  /// several times but commits only once. The next step starts after all databases have committed. Register
  /// it on whichever of its resources is destroyed first, because that destructor waits for the running step.
  ///
  /// @code
  /// orders.saga_transaction("place", [](vow::tx& tx, const vow::branch_info& info, std::string& output) {
  ///   const int cents = std::stoi(info.input);
  ///   charge(payments.enlist(tx), cents);
  ///   output = std::to_string(insert_order(orders.enlist(tx), cents));
  /// });
  /// @endcode
  void saga_transaction(std::string step_name, transaction_step execute, transaction_step compensate = {});

 protected:
  /// A type-erased action callback. `handle` points to the database driver's handle.
  using raw_step = std::function<void(void* handle, const branch_info&, std::string& payload)>;
  /// Registers an action.
  [[nodiscard]] action add_action(record::kind kind, std::string name, raw_step on_try, raw_step on_confirm,
                                  raw_step on_cancel);
  /// Registers a saga step that runs in this database.
  void add_saga_step(std::string name, raw_step execute, raw_step compensate);

 private:
  [[nodiscard]] bool access_row(row_scope scope, const row_request& request);
  void require_version(row_scope scope, const row_request& request);
  // Returns the table of a fence, publish or once request. Only the first call accesses the database.
  [[nodiscard]] std::string table_for(row_request::kind operation);
  [[nodiscard]] std::string message_table(row_scope scope, row_request::kind operation);
  friend class action;
  friend class relay;
  friend class sdk::Transaction;
  friend std::vector<finding> doctor(resource& target);
  [[nodiscard]] sdk::Actions& actions();
  [[nodiscard]] std::shared_ptr<const void> branch_dependencies() const;
  void add_step(sdk::StepMode step_mode, std::string name, raw_step execute, raw_step compensate);

  std::shared_ptr<sdk::ClientCore> core_;
  const std::string name_;
  std::shared_ptr<database> database_;
  std::mutex tables_mutex_;
  std::map<row_request::kind, std::string> tables_;  // guarded by tables_mutex_
  std::once_flag first_action_;
  std::shared_ptr<sdk::Actions> actions_;
  std::atomic<bool> has_actions_{false};
  std::unique_ptr<sdk::ResourceRole> role_;
};

/// A resource that exposes its driver's native `Handle`: pqxx::dbtransaction&, MYSQL* or sqlite3*.
template <class Handle>
class basic_resource : public resource {
 public:
  using resource::resource;

  /// Enlists the database in `txn` and returns the branch's handle. Repeated calls return the same handle,
  /// which is valid until the transaction's body returns. **Do not keep it**: the connection then belongs to other
  /// transactions or is freed, and Vow cannot detect its use. Only the first call's `mode` counts. After an
  /// exception, the transaction cannot commit, even if the application catches it.
  ///
  /// @code
  /// orders.enlist(tx).exec_params("insert into orders values ($1, $2)", id, price_cents);
  /// MYSQL* ledger = payments.enlist(tx, vow::access_mode::read_only);
  /// @endcode
  [[nodiscard]] Handle enlist(tx& txn, access_mode mode = access_mode::read_write) {
    return cast_handle(branch_for(txn, mode).handle());
  }

  using step = blocking_function<Handle, const branch_info&, std::string& /*payload*/>;
  /// Registers a TCC action in this database (see action.h). Call it at startup.
  ///
  /// @code
  /// const auto update = [](std::string sql) {
  ///   return [sql](pqxx::dbtransaction& db, const vow::branch_info&, std::string& item) {
  ///     db.exec_params(sql, item);
  ///   };
  /// };
  /// const vow::action hold =
  ///     orders.tcc("hold", update("update stock set free = free - 1, held = held + 1 where item = $1"),
  ///                update("update stock set held = held - 1 where item = $1"),
  ///                update("update stock set free = free + 1, held = held - 1 where item = $1"));
  /// client.run("place-order", [&](vow::tx& tx) { hold(tx, "tea"); });
  /// @endcode
  [[nodiscard]] action tcc(std::string action_name, step on_try, step on_confirm, step on_cancel) {
    return add_action(record::kind::tcc, std::move(action_name), erase_type(std::move(on_try)),
                      erase_type(std::move(on_confirm)), erase_type(std::move(on_cancel)));
  }
  /// Registers a saga step that runs in this database. It commits in one local transaction with its barrier
  /// row, so it takes effect exactly once.
  ///
  /// @code
  /// orders.saga_step(
  ///     "create",
  ///     [](pqxx::dbtransaction& db, const vow::branch_info& info, std::string& output) {
  ///       output = std::to_string(insert_order(db, std::stoi(info.input)));
  ///     },
  ///     [](pqxx::dbtransaction& db, const vow::branch_info&, std::string& output) {
  ///       db.exec_params("delete from orders where id = $1", output);
  ///     });
  /// @endcode
  void saga_step(std::string step_name, step execute, step compensate = {}) {
    add_saga_step(std::move(step_name), erase_type(std::move(execute)), erase_type(std::move(compensate)));
  }

 private:
  [[nodiscard]] static Handle cast_handle(void* raw) {
    if constexpr (std::is_reference_v<Handle>) {
      return *static_cast<std::remove_reference_t<Handle>*>(raw);
    } else {
      return static_cast<Handle>(raw);
    }
  }
  [[nodiscard]] static raw_step erase_type(step callback) {
    if (!callback) return {};
    return [callback = std::move(callback)](void* handle, const branch_info& info, std::string& payload) {
      callback(cast_handle(handle), info, payload);
    };
  }
};

}  // namespace vow
