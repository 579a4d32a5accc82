/// @file
/// One family of errors. Each says what failed, where, why and what to do next, under a code that never
/// changes: `vow explain VOW-2103` says more.
///
/// @verbatim
/// error                whatever else; its outcome() says what became of the transaction
/// ├─ rolled_back       certain: nothing of the transaction is left, or will be
/// │  └─ conflict       because another one has changed a row that it relied on
/// ├─ outcome_unknown   it may be committed. Never tried again blindly: ask client::wait(xid)
/// ├─ unavailable       no coordinator answers, and the transaction had not begun
/// └─ misuse            the program has to be corrected
/// @endverbatim
#pragma once

#include <memory>
#include <stdexcept>
#include <string>

#include "vow/export.h"
#include "vow/outcome.h"

namespace vow {

/// Base class of the SDK's errors; see error.h for the hierarchy.
class VOW_EXPORT error : public std::runtime_error {
 public:
  /// What an error is made of, and what() says.
  struct facts {
    std::string code;  ///< "VOW-2103"
    std::string what;  ///< what failed, where and why
    std::string hint;  ///< what to do next
    std::string xid;   ///< the transaction; empty if there is none
    bool retryable = false;
    vow::outcome outcome = vow::outcome::rolled_back;
  };
  /// Constructs the error and formats its what() message.
  explicit error(facts about);

  /// See facts.
  [[nodiscard]] const std::string& code() const noexcept { return facts_->code; }
  /// Returns the suggested remedy.
  [[nodiscard]] const std::string& hint() const noexcept { return facts_->hint; }
  /// Returns the transaction id, or an empty string if there is none.
  [[nodiscard]] const std::string& xid() const noexcept { return facts_->xid; }
  /// The same work may succeed, in a new transaction.
  [[nodiscard]] bool retryable() const noexcept { return facts_->retryable; }
  /// What is certain about the transaction, or about the branch that the error concerns.
  [[nodiscard]] vow::outcome outcome() const noexcept { return facts_->outcome; }
  /// All that what() is made of.
  [[nodiscard]] const facts& about() const noexcept { return *facts_; }

 private:
  std::shared_ptr<const facts> facts_;  // errors are copied as they are thrown
};

/// The transaction is certainly rolled back: nothing of it is left, or will be.
class VOW_EXPORT rolled_back : public error {
  using error::error;
};

/// Another transaction has changed a row that this one relied on (resource.h). run() begins again with what is there
/// now.
class VOW_EXPORT conflict : public rolled_back {
  using rolled_back::rolled_back;
};

/// The transaction may be committed or not. client::wait(xid()) finds out.
class VOW_EXPORT outcome_unknown : public error {
  using error::error;
};

/// No coordinator was found in time, or the stop token requested a stop before. Nothing has begun.
class VOW_EXPORT unavailable : public error {
  using error::error;
};

/// The program is wrong, or its database is not set up correctly.
class VOW_EXPORT misuse : public error {
  using error::error;
};

}  // namespace vow
