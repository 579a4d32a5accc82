// The error catalog behind `vow explain` and docs/errors.md. Codes are never reused.
//
//    VOW-10xx  configuration and startup
//    VOW-20xx  transaction verdicts (txn::Verdict)
//    VOW-21xx  reasons for a rollback or rejection (txn::Reason)
//    VOW-30xx  API errors
//    VOW-40xx  the command line
//    VOW-50xx  the participant SDK
//    VOW-51xx  configuration of participant databases
//    VOW-52xx  operations in participant databases
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "common/types/verdict.h"

namespace vow::cli {

struct Explanation {
  std::string_view code;
  std::string_view name;  // the name in the API, or a short title
  std::string_view summary;
  std::string_view cause;
  std::string_view remedy;
  // True if a transaction that fails with this code may be rerun. `remedy` must not say so itself, because
  // the same code can be reported for a committed transaction.
  bool retryable = false;

  // Returns `remedy`, followed by the conditions for a rerun if the code is retryable.
  [[nodiscard]] std::string full_remedy() const;
};

// Returns all entries in ascending order of code.
[[nodiscard]] std::span<const Explanation> explanations();
// Finds an entry by name or by code (case-insensitive, `VOW-` optional). Returns null if there is none.
[[nodiscard]] const Explanation* find_explanation(std::string_view code_or_name);

// Returns the catalog code, or an empty string if the verdict has no entry.
[[nodiscard]] std::string error_code(txn::Verdict verdict);

// The parts of explanations() that have their own files: VOW-40xx and VOW-50xx, VOW-51xx, and VOW-52xx.
[[nodiscard]] std::span<const Explanation> client_explanations();
[[nodiscard]] std::span<const Explanation> database_explanations();
[[nodiscard]] std::span<const Explanation> branch_explanations();

}  // namespace vow::cli
