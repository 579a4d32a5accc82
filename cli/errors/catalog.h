// Lookup in the error catalog, whose source is common/errors.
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
};

// A code that only earlier releases report.
struct RetiredCode {
  std::string_view code;
  std::string_view successor;
};

// Returns all entries in ascending order of code.
[[nodiscard]] std::span<const Explanation> explanations();
// Finds an entry by name or by code (case-insensitive, `VOW-` optional). Returns null if there is none.
[[nodiscard]] const Explanation* find_explanation(std::string_view code_or_name);

// Returns all retired codes in ascending order.
[[nodiscard]] std::span<const RetiredCode> retired_codes();
// Finds a retired code (case-insensitive, `VOW-` optional). Returns null if there is none.
[[nodiscard]] const RetiredCode* find_retired_code(std::string_view code);

// Returns the catalog code, or an empty string if the verdict has no entry.
[[nodiscard]] std::string error_code(txn::Verdict verdict);

}  // namespace vow::cli
