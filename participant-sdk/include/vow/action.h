/// @file
/// Work that no database prepares: functions of the program do it, confirm it and undo it.
///
/// @code
/// vow::action reserve = accounts.tcc("reserve",
///     [](pqxx::transaction_base& db, const vow::branch_info&, std::string& amount) {
///       db.exec_params("update account set free = free - $1, reserved = reserved + $1", amount);
///     },
///     confirm, cancel);
/// client.run("pay", [&](vow::tx& tx) { reserve(tx, "30"); });
///
/// tcc     the attempt runs at once and commits in its own local transaction. Later either `confirm` or
///         `cancel` runs, once, in a local transaction that also records this. Others see what the attempt
///         has reserved.
/// hooks   for effects outside of the database. `prepare` runs when the transaction is committed. Then
///         either `commit` or `rollback` runs until it has succeeded once, and perhaps once more: make them
///         idempotent by branch_info::id(). `rollback` runs if `prepare` may have begun, whether or not it
///         succeeded.
/// @endcode
///
/// A step of a saga (docs/guide/sagas.md) is such work as well, but no part of a transaction: the coordinator calls it.
///
/// @verbatim
/// step    What it leaves in `bytes`, as JSON, is its output. Its `undo` runs if the saga turns back, and finds the output
///         in `bytes`. It works in one database, in several, or in none: see resource.h.
/// @endverbatim
///
/// The functions that end an action are given what the attempt or `prepare` left in `bytes`. Other processes
/// and later versions of the program find them by the action's name, so a name that was used once must keep
/// its meaning. They run on any thread.
#pragma once

#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include "vow/export.h"

namespace vow {

class resource;
class tx;
namespace sdk {
struct known_action;
struct Step;
}  // namespace sdk

/// What the functions of an action are told.
struct branch_info {
  std::string xid;
  std::string action;
  std::string branch;
  std::string input{};  ///< of a saga's step: JSON

  /// The same each time a function runs for this branch. No other branch has this id.
  [[nodiscard]] std::string id() const { return xid + '.' + branch; }

  /// The SDK's own. Null: the function works in no database.
  /// @private
  const sdk::Step* step = nullptr;
};

/// What a saga's step throws if it cannot be done for a reason of the business, such as "sold out". The saga turns back. After
/// any other exception the step is tried again.
class VOW_EXPORT refused : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
  ~refused() override;
};

/// A function of an action whose effects are outside of the database.
using hook = std::function<void(const branch_info&, std::string& bytes)>;

/// A copy is the same action. It may not outlive its resource.
class VOW_EXPORT action {
 public:
  /// @private
  action(resource& on, std::shared_ptr<const sdk::known_action> is) : on_(&on), is_(std::move(is)) {}

  /// Does the action as part of `in`. Each call does it once more.
  void operator()(tx& in, std::string_view bytes = {}) const;

 private:
  resource* on_;
  std::shared_ptr<const sdk::known_action> is_;
};

}  // namespace vow
