/// @file
/// Actions: transactional work that application callbacks perform, confirm and cancel, without a prepared
/// transaction.
///
/// @code
/// vow::action reserve = accounts.tcc("reserve",
///     [](pqxx::transaction_base& db, const vow::branch_info&, std::string& amount) {
///       db.exec_params("update account set free = free - $1, reserved = reserved + $1", amount);
///     },
///     confirm, cancel);
/// client.run("pay", [&](vow::tx& tx) { reserve(tx, "30"); });
/// @endcode
///
/// - **TCC.** The try callback runs immediately and commits in its own local transaction, so other
///   transactions see its reservation. Later, either the confirm or the cancel callback takes effect exactly
///   once, in a local transaction that also records the result.
/// - **Hooks** are for effects outside the database. `prepare` runs when the commit begins. Then either
///   `commit` or `rollback` is retried until it succeeds, and may run again after that, so make both
///   idempotent by branch_info::id(). `rollback` runs whenever `prepare` may have started, even if it failed.
/// - **Saga steps** (docs/develop/sagas.md) are called by the coordinator, outside the caller's transaction. A
///   step stores its JSON output in `payload`. If the saga is aborted, the compensation receives that output
///   in `payload`. A step may use one database, several or none; see resource.h.
///
/// The callbacks that finish an action receive the `payload` that the try or `prepare` callback stored. They
/// may run on any thread. Other processes and later versions of the application look them up by the action's
/// name, so never reuse a name for a different action.
#pragma once

#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include "vow/blocking.h"
#include "vow/export.h"

namespace vow {

class resource;
class tx;
namespace sdk {
struct ActionDefinition;
struct CallbackContext;
}  // namespace sdk

/// The context passed to an action's callbacks.
struct branch_info {
  std::string xid;
  std::string action;
  std::string branch;
  std::string input{};  ///< the JSON input of a saga step

  /// Returns an idempotency key: unique to this branch and the same in every invocation.
  [[nodiscard]] std::string id() const { return xid + '.' + branch; }

  /// Internal. Valid until the callback returns.
  /// @private
  const sdk::CallbackContext* step = nullptr;
  /// Internal. Expires when the callback returns.
  /// @private
  std::weak_ptr<const void> lifetime{};
};

/// The exception that a saga's step or function throws for a business failure, such as "sold out". It aborts
/// the saga. Any other exception causes the step or function to be retried.
class VOW_EXPORT refused : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
  ~refused() override;
};

/// A callback of an action whose effects are outside the database.
using hook = blocking_function<const branch_info&, std::string& /*payload*/>;

/// A handle to a registered action. It is copyable and must not outlive its resource.
class VOW_EXPORT action {
 public:
  /// @private
  action(resource& owner, std::shared_ptr<const sdk::ActionDefinition> definition)
      : resource_(&owner), definition_(std::move(definition)) {}

  /// Performs the action as part of `txn`. Each call creates a new branch. After an exception, the transaction
  /// cannot commit, even if the application catches it.
  void operator()(tx& txn, std::string_view payload = {}) const;

 private:
  resource* resource_;
  std::shared_ptr<const sdk::ActionDefinition> definition_;
};

}  // namespace vow
