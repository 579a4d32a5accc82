/// @file
/// Sagas driven by application code: a sequence of steps, each committed separately by its service.
///
/// @code
/// client.saga("trip", [&](vow::saga& trip) {
///   const std::string hotel = trip.step("hotel", {.call = "hotels/book"}, R"({"city": "Oslo"})");
///   if (price_of(hotel) > limit) throw too_expensive();                     // cancels the hotel
///   trip.step("flight", {.call = "POST http://flights/book", .compensate = "POST http://flights/cancel"});
/// });                                                                       // the saga has completed
/// @endcode
///
/// The coordinator persists each step before executing it. If the function throws, its process dies or the
/// saga times out, the completed steps are compensated in reverse order. For a saga without conditions or
/// loops, tx::start_saga() is simpler and does not depend on the calling process. docs/guide/sagas.md compares the
/// two.
#pragma once

#include <chrono>
#include <cstdint>
#include <stop_token>
#include <string>

#include "vow/error.h"
#include "vow/export.h"

namespace vow {

namespace sdk {
class SagaRun;
}

/// The target of a saga step and of its compensation.
struct saga_call {
  /// A step registered with resource::saga_step(), such as "hotels/book", or an HTTP request, such as "POST
  /// http://hotels/book".
  std::string call;
  /// For an HTTP step, the compensating request, or "none" if the step has no effect. A registered step uses
  /// the compensation that was registered with it.
  std::string compensate{};
  /// Marks the last step as the point of no return. Once it may have started, the saga can no longer be
  /// aborted.
  bool pivot = false;
};

/// Options for one saga.
struct saga_options {
  /// The time after which the saga is aborted, unless it has completed or its pivot may have started.
  std::chrono::milliseconds timeout{std::chrono::hours(24)};
  std::stop_token stop{};
};

/// A running saga. It is valid only within the body of client::saga(), and is not thread-safe.
class VOW_EXPORT saga {
 public:
  /// @private
  explicit saga(sdk::SagaRun& run) : run_(&run) {}

  /// Executes a step, with retries, and returns its JSON output. `input` is JSON; empty means null. A
  /// repeated name, as in a loop, gets a numeric suffix. Throws saga_aborted if the step was refused or ran
  /// out of attempts, the saga timed out, or an operator aborted it.
  std::string step(const std::string& name, const saga_call& target, const std::string& input = {});
  /// Returns the saga's id, for `vow saga show` and client::wait_for_saga().
  [[nodiscard]] const std::string& id() const;

 private:
  sdk::SagaRun* run_;
};

/// The state of a saga.
enum class saga_state : std::uint8_t {
  running,       ///< executing its steps
  compensating,  ///< aborted, and compensating its completed steps
  completed,
  compensated,
  forced,  ///< terminated by an operator without further steps
};

/// The saga was aborted. Its completed steps have been or will be compensated.
class VOW_EXPORT saga_aborted : public error {
  using error::error;
};

}  // namespace vow
