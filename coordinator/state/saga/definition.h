// Saga definitions and their validation.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/containers/boxed.h"
#include "common/types/labels.h"
#include "common/types/named_enum.h"
#include "common/types/saga_limits.h"

namespace vow::sagas {

// The retry policy for attempts that end in an error.
struct RetryPolicy {
  std::uint32_t max_attempts = 10;  // in total; unlimited for compensations and from the pivot on
  std::uint64_t initial_backoff_ms = 100;
  std::uint64_t max_backoff_ms = 60'000;

  bool operator==(const RetryPolicy&) const = default;
};

// A comparison of a referenced value with a literal, or a test for its presence.
struct Condition {
  enum class Operator : std::uint8_t {
    equals,
    not_equals,
    less_than,
    at_most,
    greater_than,
    at_least,
    present
  };

  std::string reference{};  // "$.input.total"
  Operator op = Operator::equals;
  std::string literal{};  // JSON, but no array or object; true or false for `present`

  bool operator==(const Condition&) const = default;
};

struct Header {
  std::string name;   // in lower case
  std::string value;  // may contain placeholders

  bool operator==(const Header&) const = default;
};

// The settings of an HTTP call, besides its method and URL.
struct HttpOptions {
  std::vector<Header> headers{};
  std::string body{};            // JSON, for a compensation only: the body of a step is its input
  std::uint64_t timeout_ms = 0;  // of one attempt; 0 selects the node's default
  // The statuses that are rejections. A compensation ignores them.
  std::vector<std::uint16_t> reject_on{402, 422};
  std::vector<std::uint16_t> accept_on{};  // the statuses that mean success, besides 2xx

  bool operator==(const HttpOptions&) const = default;
};

VOW_NAMED_ENUM(
    StepKind,
    call,      // calls a service
    sleep,     // completes after `duration_ms`, or after the duration or at the time in `input`
    wait_for,  // completes with the body of `signal`; after `duration_ms`, with `input` or by aborting the saga
    value  // completes as soon as it is ready, with `input` as its output; it may have an HTTP compensation
);

// The treatment of a step whose outcome is unknown when the saga aborts.
enum class InDoubt : std::uint8_t {
  compensate,  // the compensation may overtake the step
  repeat,      // the step is first repeated until it completes or is rejected
};

struct Step {
  std::string name{};
  // "hotels/book", "POST http://flights/book" or "POST service://payments/accounts/{$.input.customer}".
  // Empty unless `kind` is `call`.
  std::string call{};
  // Empty: the step has no effect. nullopt: it is the pivot or follows it, and is never compensated.
  std::optional<std::string> compensation{};
  std::string input{};                      // JSON, or empty; see StepKind
  std::vector<std::size_t> dependencies{};  // indexes of the steps that must complete first
  bool pivot = false;                       // the saga cannot abort once this step has completed
  RetryPolicy retry_policy{};
  StepKind kind = StepKind::call;
  InDoubt in_doubt = InDoubt::compensate;
  bool is_until = false;           // the input of a sleep is a time, not a duration
  std::uint64_t duration_ms = 0;   // of a sleep; the timeout of a wait_for, where 0 means none
  std::string signal{};            // for wait_for
  Boxed<Condition> when{};         // the step is skipped unless this holds
  Boxed<Condition> reject_when{};  // on the response of an HTTP call, or on the output of a wait_for
  // The paths to keep of the output, such as "card.last4". An empty list keeps everything.
  std::vector<std::string> output{};
  Boxed<HttpOptions> http{};  // absent if all options have their defaults
  Boxed<HttpOptions> compensation_http{};

  // Returns the call of the step or of its compensation, which is empty if there is none.
  [[nodiscard]] std::string_view call_of(bool is_compensation) const;
  // Returns the options of that call, or the defaults.
  [[nodiscard]] const HttpOptions& http_options(bool is_compensation) const;
  // Returns whether the record that makes the step ready, or that ends its wait, evaluates references or
  // JSON.
  [[nodiscard]] bool is_evaluated() const;
  [[nodiscard]] std::size_t bytes() const;  // approximate encoded size, including the boxed members
  bool operator==(const Step&) const = default;
};

// Returns whether the call is an HTTP request, as opposed to a step that a service registered with the SDK.
[[nodiscard]] bool is_http_call(std::string_view call);

// The scheme of a URL whose host is the name of a service in the nodes' configuration.
inline constexpr std::string_view service_scheme = "service://";

// A SHA-256 hash.
using Digest = std::array<std::uint64_t, 4>;

// The idempotency key with which a saga was started (key_table.h).
struct StartKey {
  std::string text{};         // for display and search
  Digest key_hash{};          // of the saga's name and the key
  Digest content_hash{};      // of the definition, including its input
  bool is_generated = false;  // the key only deduplicates the retries of one call

  bool operator==(const StartKey&) const = default;
};

struct Definition {
  std::string name{};
  std::string input{};  // JSON, or empty
  std::vector<Step> steps{};
  std::uint64_t timeout_ms = 24ull * 3'600 * 1'000;  // the saga then aborts, if it still can
  // A saga as code starts without steps. A process that defines `name` adds them, and their inputs are
  // literal.
  bool is_code = false;
  std::string principal{};  // the caller that started the saga; empty if authentication is disabled
  std::string result{};     // JSON with references, or empty; replaced by its value when the saga completes
  Boxed<Step> on_end{};     // a pivot named "on_end", without input; see end_notification()
  Labels labels{};
  Boxed<StartKey> key{};      // absent for a saga that a transaction of the application starts
  std::string traceparent{};  // valid or empty; sent with every step

  [[nodiscard]] std::size_t bytes() const;  // approximate encoded size
  // Returns an upper estimate of the memory of a saga that has just started, including the leader's data for
  // its steps. It excludes reserved_bytes().
  [[nodiscard]] std::size_t memory_bytes() const {
    return bytes() + (is_code ? 1'792 : 1'280) + 896 * steps.size();
  }
  // The outputs of value and wait_for steps, and the result, are derived while a record is applied, so no
  // quota can reject them. Returns the total by which they may exceed their own text in the definition, given
  // the size of the call outputs and signals that the saga has received.
  [[nodiscard]] std::size_t derived_allowance(std::size_t received_bytes) const;
  // Returns the memory that quotas must set aside for the derived values, and for the errors of blocked
  // steps.
  [[nodiscard]] std::size_t reserved_bytes(std::size_t received_bytes) const;
  bool operator==(const Definition&) const = default;
};

// Sorts the steps topologically, otherwise preserving their order. Returns false, without changing anything,
// if the dependencies form a cycle. All dependency indexes must be valid.
[[nodiscard]] bool sort_steps(std::vector<Step>& steps);

// Returns, for each step, whether `target` depends on it transitively. The steps must be sorted.
[[nodiscard]] std::vector<bool> ancestors(const std::vector<Step>& steps, std::size_t target);

inline constexpr std::size_t max_steps = 200;
// Limit on the size of a definition, including its inputs.
inline constexpr std::size_t max_definition_bytes = std::size_t{256} * 1024;
inline constexpr std::size_t max_derived_allowance = std::size_t{1} << 20;
// Parsing and reference checks stop after this many errors.
inline constexpr std::size_t max_errors = 20;

// Validates the definition, except for its references, and returns one message per error. On success the
// steps are sorted, and those before the pivot have their default compensation.
[[nodiscard]] std::vector<std::string> validate(Definition& definition);

// Validates a step for `position` in a saga as code, which must have at least that many steps. On success the
// step has its dependency and its default compensation, so it equals the recorded step if the code is
// unchanged. If an earlier step has the same name, "-<position>" is appended.
[[nodiscard]] std::vector<std::string> validate_step(Step& step, const Definition& definition,
                                                     std::size_t position);

}  // namespace vow::sagas
