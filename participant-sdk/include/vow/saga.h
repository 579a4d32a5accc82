/// @file
/// A saga that a function runs: work in steps, each committed on its own by the service that does it.
///
/// @code
/// client.saga("trip", [&](vow::saga& trip) {
///   const std::string hotel = trip.step("hotel", {.call = "hotels/book"}, R"({"city": "Oslo"})");
///   if (price_of(hotel) > limit) throw too_expensive();                     // cancels the hotel
///   trip.step("flight", {.call = "POST http://flights/book", .compensate = "POST http://flights/cancel"});
/// });                                                                       // all of it is done, for good
/// @endcode
///
/// The coordinator has each step on record before it is done. If the function throws, or its process is gone, or the saga's time
/// is up, all that was done is undone, in reverse order. For what needs neither conditions nor loops, tx::then() is simpler: such
/// a saga needs its caller no more. docs/guide/sagas.md compares the two.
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

/// Who does a step, and who undoes it.
struct saga_call {
  /// A step that a service has registered with resource::saga_step(), "hotels/book"; or a request, "POST http://hotels/book".
  std::string call;
  /// For a request: another one that undoes it, or "none" if it has no effect. A service's step is undone by the function that was
  /// registered with it.
  std::string compensate{};
  /// The last step, and the point of no return: from the moment when it may have begun, nothing is undone any more.
  bool pivot = false;
};

/// How a saga runs.
struct saga_options {
  /// Then it turns back, unless it is done or its pivot may have begun.
  std::chrono::milliseconds timeout{std::chrono::hours(24)};
  std::stop_token stop{};
};

/// Used by one thread at a time, within the function that client::saga() runs.
class VOW_EXPORT saga {
 public:
  /// @private
  explicit saga(sdk::SagaRun& run) : run_(&run) {}

  /// Has the step done, and returns what it returned, in JSON. `input`: JSON; empty: null. It is tried again after errors. Throws
  /// saga_undone if the saga has turned back: because the step was refused or kept failing, the time is up, or an operator has
  /// said so. A step that comes again, as in a loop, gets a number behind its name.
  std::string step(const std::string& name, const saga_call& by, std::string input = {});
  /// The saga's id, for `vow saga show` and client::wait_for_saga().
  [[nodiscard]] const std::string& id() const;

 private:
  sdk::SagaRun* run_;
};

/// What became of a saga, or how far it is.
enum class saga_end : std::uint8_t {
  running,  ///< it goes on
  undoing,  ///< it has turned back, and undoes what was done
  done,
  undone,
  forced,  ///< an operator has ended it as it was
};

/// The saga has turned back. What was done is undone, or will be: nothing can change that any more.
class VOW_EXPORT saga_undone : public error {
  using error::error;
};

}  // namespace vow
