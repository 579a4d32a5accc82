/// @file
/// The transaction handle that application code receives.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "vow/blocking.h"
#include "vow/call.h"
#include "vow/export.h"
#include "vow/lock.h"
#include "vow/saga.h"
#include "vow/tx/decision.h"

namespace vow {

namespace sdk {
class Transaction;
class WorkScope;
}  // namespace sdk

/// A handle to a transaction; copies refer to the same transaction. A copy may outlive the body, and then throws
/// misuse (VOW-5005) instead of working. A reference to the body's argument must not outlive it.
///
/// Several threads may use the handle concurrently, also to enlist databases, perform actions and call services,
/// under two conditions:
///
/// - **Only one thread at a time uses each database**, because enlist() gives all threads the same connection,
///   which is not thread-safe. Row operations, publish() and once() use that connection too.
/// - **All threads have finished when the body returns**, or when one thread calls client::commit() or
///   client::rollback(). A thread that is still inside a blocking function of the SDK prevents the commit, and
///   later calls throw (VOW-5005). Vow cannot see a statement that is still running in a driver.
class VOW_EXPORT tx {
 public:
  /// @private
  explicit tx(std::shared_ptr<sdk::Transaction> state) : transaction_(std::move(state)) {}

  /// Returns the globally unique, 40-character transaction id. Because the id can be used to query the
  /// outcome later, calling this makes the coordinator decide the transaction even if it uses only one
  /// database.
  ///
  /// @code
  /// orders.enlist(tx).exec_params("update orders set xid = $1 where id = $2", tx.xid(), id);
  /// @endcode
  [[nodiscard]] const std::string& xid() const;
  /// Returns the commit deadline. No new work can begin after it.
  ///
  /// @code
  /// const auto time_left = tx.deadline() - std::chrono::steady_clock::now();
  /// @endcode
  [[nodiscard]] std::chrono::steady_clock::time_point deadline() const;
  /// Returns whether the transaction has committed and all of its branches have finished, so that every read sees its
  /// changes. A commit waits for that until run_options::completion_timeout, and then logs a warning and returns anyway.
  /// Only the initiator knows it.
  ///
  /// @code
  /// tx.after_commit([&] { std::cout << (tx.visible() ? "done" : "processing"); });
  /// @endcode
  [[nodiscard]] bool visible() const;

  /// Registers a callback that runs when the commit begins, before any branch is prepared. It may use
  /// databases, and may throw to roll back. Capture the tx by reference, because a copy would create a
  /// reference cycle.
  ///
  /// @code
  /// tx.before_prepare([&] { flush_changes(orders.enlist(tx)); });
  /// @endcode
  void before_prepare(blocking_function<> callback);
  /// Registers a best-effort callback that runs after the commit, for example to invalidate a cache. It does
  /// not run if the process exits first or the outcome is unknown; use an action (action.h) for work that
  /// must happen. Exceptions from it are logged.
  ///
  /// In the initiator, the callback runs on the committing thread. In a called service, it runs on a client
  /// thread after the service's branches have finished, and not at all if all have access_mode::read_only.
  ///
  /// @code
  /// tx.after_commit([key = order_id] { evict_from_cache(key); });
  /// @endcode
  void after_commit(blocking_function<> callback);
  /// Same as after_commit(), but for a rollback. It belongs to one attempt, so a retry may still commit.
  ///
  /// @code
  /// tx.after_rollback([] { std::cerr << "an attempt has rolled back"; });
  /// @endcode
  void after_rollback(blocking_function<> callback);

  /// Starts a saga if and only if this transaction commits, and returns the saga's id for
  /// client::wait_for_saga(). `saga` is a JSON definition (docs/develop/sagas.md), or the name of a saga as
  /// code. `input` is JSON; if it is empty, the definition's input applies. Of `options`, only the labels,
  /// the timeout and `home` apply.
  /// Only the initiator of a native transaction may call this.
  ///
  /// @code
  /// const std::string shipment = client.run("place-order", [&](vow::tx& tx) {
  ///   const int id = insert_order(orders.enlist(tx), price_cents);
  ///   return tx.start_saga("ship", std::to_string(id));
  /// });
  /// @endcode
  std::string start_saga(const std::string& saga, const std::string& input = {},
                         const saga_options& options = saga_options{});

  /// Acquires a named lock like client::lock() and returns its fencing token. The transaction owns the lock,
  /// commits only if it never lost it, and releases it after all branches have finished. Returns immediately
  /// if the transaction already holds the lock. Only the initiator of a native transaction may call this.
  ///
  /// With several clusters, the transaction must run on the home. Set run_options::home; elsewhere it fails
  /// with misuse, unless it allows retries, with which client::run() runs it again on the home.
  ///
  /// @code
  /// client.run("close-account", [&](vow::tx& tx) {
  ///   tx.lock("account/42", {.wait = 2s});
  ///   bank.enlist(tx).exec("update account set is_closed = true where id = 42");
  /// });
  /// @endcode
  std::uint64_t lock(std::string_view name, const lock_options& options = lock_options{});

  /// Creates a call to another service. Use the same call for all retries of the request.
  ///
  /// `target` names the service in messages. `mode` replaces run_options::calls for this call and its nested calls.
  /// A shared call first waits for the shared calls that other threads have in flight. Complete it before this thread
  /// creates the next one, whose headers depend on its response. If the transaction can no longer commit, a shared call
  /// throws the cause.
  ///
  /// @code
  /// vow::call pay = tx.call("payments");
  /// pay.complete(post("http://payments/pay", pay.headers()));  // post() returns the response's headers
  /// @endcode
  [[nodiscard]] vow::call call(std::string_view target = "a service", std::optional<call_mode> mode = {});
  /// Creates a call to a service that takes part through a Seata client, and therefore responds without
  /// `vow-branches`. Any successful response completes it. Unless the transaction is registered (see
  /// run_options::registered), throws misuse and prevents the commit. `target` names the service in that error.
  ///
  /// @code
  /// client.run("place-order", {.registered = true}, [&](vow::tx& tx) {
  ///   vow::call deduct = tx.seata_call("storage");
  ///   deduct.complete(post("http://storage/deduct", deduct.headers()));
  /// });
  /// @endcode
  [[nodiscard]] vow::call seata_call(std::string_view target = "the service");

  /// @private
  [[nodiscard]] sdk::Transaction& impl() const { return *transaction_; }
  /// Leaves the body, whose result has requested a rollback.
  /// @private
  [[noreturn]] void roll_back_for_result();

 private:
  std::shared_ptr<sdk::Transaction> transaction_;
};

/// A scope in which this thread may begin work that is independent of the enclosing transaction. Such work takes
/// effect even if that transaction rolls back, is repeated by each retry, and deadlocks on the transaction's rows.
///
/// @code
/// const vow::without_transaction independent;
/// client.run("audit", [&](vow::tx& audit) { record_attempt(audit); });
/// @endcode
class VOW_EXPORT without_transaction {
 public:
  /// Hides the enclosing transaction until the object is destroyed. Its `tx` remains usable.
  [[nodiscard]] without_transaction();
  ~without_transaction();
  without_transaction(const without_transaction&) = delete;
  without_transaction& operator=(const without_transaction&) = delete;

 private:
  const sdk::WorkScope* hidden_;
};

/// The value that client::run() returns for a body: its result, without the wrapper of a decision.
template <class Body>
// NOLINTNEXTLINE(readability-redundant-typename): Clang before version 16 needs it
using body_value = typename detail::decided<detail::result_of<Body, tx&>>::type;

/// Runs a body that has a result, and stores its value. If the result requests a rollback, leaves the transaction's
/// function with an exception, which the client handles. Use it to pass such a body to client::run_async().
///
/// @code
/// const auto body = [](vow::tx& tx) { return reserve(tx) ? vow::commit_with(1) : vow::rollback_with(0); };
/// const auto reserved = std::make_shared<std::optional<int>>();
/// client.run_async("reserve", [=](vow::tx& tx) { vow::run_body(body, tx, *reserved); }, respond);
/// @endcode
template <class Body>
void run_body(Body& body, tx& txn, std::optional<body_value<Body>>& value) {
  auto result = detail::decide(body(txn));
  value.emplace(std::move(result.value));
  if (!result.commits) txn.roll_back_for_result();
}

}  // namespace vow
