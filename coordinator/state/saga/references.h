// The syntax of references, placeholders and conditions. inputs.h describes their meaning.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/json/text.h"
#include "coordinator/state/saga/definition.h"

namespace vow::sagas {

// Limits the total size of the values that one input, request or result refers to.
inline constexpr std::size_t max_referenced_bytes = std::size_t{256} * 1024;
// Limits the path segments in all references of a definition.
inline constexpr std::size_t max_reference_segments = 2'000;
// Limits the segments of one path below its input or output. Each segment scans its object or array again.
inline constexpr std::size_t max_path_depth = 8;
// The work of copying a value, as a multiple of its size: the copy is compacted, inserted and parsed again.
inline constexpr std::size_t scans_per_copy = 4;
// Limits the work of one ValueIndex.
inline constexpr std::size_t max_scanned_bytes = std::size_t{4} << 20;

// Returns the limit for one command, or for the validation, of a saga of this size. Every replica executes a
// command without pacing, so its cost must be proportional to the memory for which the saga is charged.
[[nodiscard]] constexpr std::size_t scan_limit_for(std::size_t saga_bytes) {
  return std::min(16 * (saga_bytes + 1'024), max_scanned_bytes);
}

// A parsed reference. It refers to the parsed text.
struct Reference {
  enum class Root : std::uint8_t { input, steps, output, step_key, saga_id, reason };

  std::string_view text{};
  Root root = Root::input;
  std::string_view step{};  // for `steps`
  std::vector<std::string_view> path{};
};
[[nodiscard]] Result<Reference, std::string> parse_reference(std::string_view text);

// Returns the value at the reference's path in `document`.
[[nodiscard]] Result<json::Text, std::string> follow(json::Text document, const Reference& reference);

// Returns the value of a reference as JSON.
using Lookup = std::function<Result<std::string, std::string>(std::string_view reference)>;

// Returns `value` as JSON, with its references replaced.
[[nodiscard]] Result<std::string, std::string> substitute(std::string_view value, const Lookup& lookup);
// Returns the template for which substitute() yields `value`, which must be JSON.
[[nodiscard]] std::string escape_references(std::string_view value);

// Splits a URL or a header value into literal text, at even indexes, and the references of its placeholders.
[[nodiscard]] std::vector<std::string_view> split_placeholders(std::string_view text);

// Returns the member names of the operators, in the order of Condition::Operator.
[[nodiscard]] const std::vector<std::string>& operator_names();
// Evaluates the condition on the result of follow(). Fails if a compared value is missing, or cannot be
// ordered with the literal. A value is present unless it is missing or null.
[[nodiscard]] Result<bool, std::string> evaluate_condition(const Condition& condition,
                                                           const Result<json::Text, std::string>& value);

// Looks up the references of one record, request, result or validation. It scans each document, and each
// object or array on a path, only once, and fails beyond its limit. The documents must not change or move
// while it is in use.
class ValueIndex {
 public:
  explicit ValueIndex(std::size_t limit_bytes = max_scanned_bytes)
      : limit_bytes_(limit_bytes), remaining_bytes_(limit_bytes) {}

  // Returns `text` as JSON: as a string unless it may be JSON and is, where empty text is null.
  [[nodiscard]] Result<json::Text, std::string> open(std::string_view text, bool may_be_json);
  // Each takes a result of open().
  [[nodiscard]] Result<json::Text, std::string> find(json::Text document, const Reference& reference);
  [[nodiscard]] Result<bool, std::string> evaluate(const Condition& condition, const Reference& reference,
                                                   json::Text document);
  // Counts scanned bytes. Returns false, without counting them, if they exceed the rest of the budget.
  [[nodiscard]] bool charge(std::size_t bytes);
  [[nodiscard]] std::string budget_error() const;
  [[nodiscard]] std::size_t scanned_bytes() const { return limit_bytes_ - remaining_bytes_; }

 private:
  struct Document {
    json::Text value;
    std::string converted;  // holds the value of a text that is not JSON
  };
  struct Children {
    std::map<std::string, json::Text, std::less<>> members;
    std::vector<json::Text> elements;
  };
  // Returns null if the budget is spent.
  [[nodiscard]] const Children* children_of(const json::Text& parent);

  // Both by the address of the text.
  std::map<const char*, Document> documents_;
  std::map<const char*, Children> children_;
  const std::size_t limit_bytes_;
  std::size_t remaining_bytes_;
  std::size_t failed_charges_ = 0;
};

// Interprets the value of a sleep, in milliseconds: a duration, or if `is_until` an RFC 3339 time or a number
// since 1970.
[[nodiscard]] Result<std::uint64_t, std::string> parse_sleep_ms(std::string_view value, bool is_until);
// Limits every duration in a definition, so that sums of times cannot overflow.
inline constexpr std::uint64_t max_duration_ms = 3'650ull * 24 * 3'600 * 1'000;

// Returns the errors in the references that can be detected in advance: a reference must resolve in the
// saga's input, if that is known, or name a value that exists when it is evaluated. The steps must be sorted.
[[nodiscard]] std::vector<std::string> check_references(const Definition& definition, bool is_input_known);
// The same for a step at `position` in a saga as code.
[[nodiscard]] std::vector<std::string> check_references(const Definition& definition, const Step& step,
                                                        std::size_t position);

}  // namespace vow::sagas
