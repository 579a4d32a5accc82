// Saga definitions and their validation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace vow::sagas {

// The retry policy for attempts that end in an error.
struct RetryPolicy {
  std::uint32_t max_attempts = 10;  // in total; unlimited for compensations and from the pivot on
  std::uint64_t initial_backoff_ms = 100;
  std::uint64_t max_backoff_ms = 60'000;

  bool operator==(const RetryPolicy&) const = default;
};

struct Step {
  std::string name;
  std::string call;                         // "hotels/book" or "POST http://flights/book"
  std::optional<std::string> compensation;  // empty: the step has no effect; nullopt: it is never compensated
  std::string input;                        // JSON
  std::vector<std::size_t> dependencies;    // indexes of the steps that must complete first
  bool pivot = false;                       // the saga cannot abort once this step has completed
  RetryPolicy retry_policy;

  bool operator==(const Step&) const = default;
};

// Returns whether the call is an HTTP request, as opposed to a step that a service registered with the SDK.
[[nodiscard]] bool is_http_call(std::string_view call);

struct Definition {
  std::string name;
  std::string input;  // JSON
  std::vector<Step> steps;
  std::uint64_t timeout_ms = 24ull * 3'600 * 1'000;  // the saga then aborts, if it still can
  // The process that adds steps to a dynamic saga. The saga aborts if the owner disappears before closing it.
  // 0 if all steps are listed here.
  std::uint64_t owner = 0;
  std::string principal{};  // the caller that started the saga; empty if authentication is disabled

  [[nodiscard]] std::size_t bytes() const;  // approximate encoded size
  // Returns an upper estimate of the memory of a saga that has just started, including the leader's data for its steps.
  [[nodiscard]] std::size_t memory_bytes() const { return bytes() + 1'024 + 768 * steps.size(); }
  bool operator==(const Definition&) const = default;
};

// Sorts the steps topologically, otherwise preserving their order. Returns false, without changing anything,
// if the dependencies form a cycle. All dependency indexes must be valid.
[[nodiscard]] bool sort_steps(std::vector<Step>& steps);

// Returns, for each step, whether `target` depends on it transitively. The steps must be sorted.
[[nodiscard]] std::vector<bool> ancestors(const std::vector<Step>& steps, std::size_t target);

inline constexpr std::size_t max_steps = 200;
// Parsing and reference checks stop after this many errors.
inline constexpr std::size_t max_errors = 20;

// Validates the definition and returns one message per error. On success the steps are sorted, and SDK steps
// before the pivot have their default compensation.
[[nodiscard]] std::vector<std::string> validate(Definition& definition);

}  // namespace vow::sagas
