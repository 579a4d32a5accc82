/// @file
/// The SDK's exceptions. Each has a stable code, a message and a remedy. `vow explain VOW-2103` describes a
/// code in detail.
///
/// @verbatim
/// error                any other failure; outcome() gives the transaction's outcome
/// ├─ rolled_back       the transaction is definitely rolled back
/// │  └─ conflict       another transaction changed a row that this one depends on
/// ├─ outcome_unknown   the transaction may have committed; call client::wait_for_outcome(xid) before retrying
/// ├─ unavailable       no coordinator or thread is available, and the work had no effect
/// └─ misuse            a bug or misconfiguration in the application
/// @endverbatim
#pragma once

#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include "vow/export.h"

namespace vow {

/// The outcome of a transaction, as far as it is known.
enum class outcome : std::uint8_t {
  /// All participants have committed or will commit. This outcome is final.
  committed,
  /// All participants have rolled back or will roll back. This outcome is final.
  rolled_back,
  /// This process does not know the outcome yet. Call client::wait_for_outcome() to get it.
  unknown,
};
/// Returns the name of the outcome.
[[nodiscard]] VOW_EXPORT std::string_view name(outcome value);

/// Base class of the SDK's errors; see error.h for the hierarchy.
class VOW_EXPORT error : public std::runtime_error {
 public:
  /// The fields from which what() is formatted.
  struct details {
    std::string code;     ///< "VOW-2103"
    std::string message;  ///< the failed operation and its cause
    std::string remedy;   ///< the suggested fix
    std::string xid;      ///< the transaction id, or empty
    bool retryable = false;
    vow::outcome outcome = vow::outcome::rolled_back;
  };
  /// Constructs the error and formats its what() message.
  explicit error(details fields);

  /// Returns the error code, such as "VOW-2103".
  [[nodiscard]] const std::string& code() const noexcept { return details_->code; }
  /// Returns the suggested remedy.
  [[nodiscard]] const std::string& remedy() const noexcept { return details_->remedy; }
  /// Returns the transaction id, or an empty string if there is none.
  [[nodiscard]] const std::string& xid() const noexcept { return details_->xid; }
  /// Returns whether the same work may succeed in a new transaction. Only the initiator may start one.
  [[nodiscard]] bool retryable() const noexcept { return details_->retryable; }
  /// Returns the outcome of the transaction, or of the branch that the error concerns.
  [[nodiscard]] vow::outcome outcome() const noexcept { return details_->outcome; }
  /// Returns all fields of the error.
  [[nodiscard]] const details& info() const noexcept { return *details_; }
  /// @private
  void add_retry_advice();

 private:
  std::shared_ptr<const details> details_;  // shared, because exceptions are copied when thrown
};

/// The transaction is definitely rolled back, and none of its changes will persist.
class VOW_EXPORT rolled_back : public error {
  using error::error;
};

/// Another transaction changed a row that this one depends on (see resource.h). With retries, client::run()
/// locks the row and runs the body again.
class VOW_EXPORT conflict : public rolled_back {
  using rolled_back::rolled_back;
};

/// The transaction may or may not have committed. Call client::wait_for_outcome(xid()) to get the outcome.
class VOW_EXPORT outcome_unknown : public error {
  using error::error;
};

/// The work had no effect: no coordinator was reached, a stop was requested, or a queue is full.
class VOW_EXPORT unavailable : public error {
  using error::error;
};

/// The application uses the SDK incorrectly, or its database is misconfigured.
class VOW_EXPORT misuse : public error {
  using error::error;
};

}  // namespace vow
