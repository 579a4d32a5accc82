/// @file
/// Sagas as code: a function that runs a sequence of steps, each committed separately by its service.
///
/// @code
/// const auto trip = client.define_saga("trip", [](vow::saga& s, const std::string& input) {
///   const std::string hotel = s.step("hotel", {.call = "hotels/book", .input = input});
///   if (is_expensive(hotel)) s.wait_for("approval", 48h);
///   s.step("pay", {.call = "payments/charge", .input = hotel, .pivot = true});
///   return hotel;
/// });
/// client.start_saga("trip", input, {.key = order_id, .timeout = 72h});
/// @endcode
///
/// The coordinator replicates each step and its output. After a crash or a long wait, any process that
/// defines the saga runs the function again from the start, and the recorded steps return their outputs. The
/// function must therefore be deterministic, and must have no effects except through its steps. Use
/// saga::record() for the time or a random number. A saga can have 200 steps, including values, sleeps and
/// waits. Its input and its steps, without their outputs, can have 256 KiB in total. See docs/develop/sagas-as-code.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "vow/action.h"
#include "vow/export.h"
#include "vow/retry.h"

namespace vow {

namespace sdk {
class SagaRun;
}

/// Percent-encodes text for a path or a URL, so that it cannot add a segment, a query or a placeholder.
/// Throws misuse if `text` is empty. The coordinator rejects a step whose path climbs with "..", even if it
/// is encoded.
///
/// @code
/// s.step("notify", {.call = "POST http://mailer/customers/" + vow::path_segment(customer), .pivot = true});
/// @endcode
[[nodiscard]] VOW_EXPORT std::string path_segment(std::string_view text);

/// The start of the text that stands for an unusable output, such as an oversized response. The cause
/// follows.
inline constexpr std::string_view unusable_output_prefix = "<unusable>\t";

/// A request to a service that is named in the nodes' configuration. The path may contain placeholders, such
/// as `{$.step.key}`, `{$.input.customer}` or, in a compensation, `{$.output.id}`, so pass any other text
/// through path_segment(). The values of the query and the headers are literal, except for a value that is
/// exactly `{$.step.key}`.
///
/// @code
/// const vow::http_call book{.service = "hotels", .path = "/bookings", .body = input};
/// const vow::http_call cancel{.service = "hotels", .method = "DELETE", .path = "/bookings/{$.output.id}"};
/// s.step("hotel", {.call = book, .compensate = cancel});
/// @endcode
struct http_call {
  std::string service{};
  std::string method = "POST";
  std::string path{};
  std::map<std::string, std::string> query{};
  std::map<std::string, std::string> headers{};
  std::string body{};                    ///< JSON, which is sent unchanged
  std::chrono::milliseconds timeout{0};  ///< of one attempt; 0 selects the nodes' default
  /// The statuses that are final rejections; 402 and 422 if unset.
  std::optional<std::vector<int>> reject_on{};
  std::vector<int> accept_on{};  ///< the statuses that mean success, besides 2xx
};

/// A step registered with resource::saga_step(), such as "hotels/book", the short form of an HTTP request,
/// such as "POST http://hotels/book", or a request to a named service.
using saga_call = std::variant<std::string, http_call>;

/// The treatment of an HTTP step whose outcome is unknown when the saga aborts.
enum class in_doubt_policy : std::uint8_t {
  compensate,  ///< compensates the step immediately, so the compensation may overtake it
  repeat,      ///< first repeats the step until it completes or is rejected
};

/// A step of a saga. The members mean the same as in a JSON definition.
struct step_options {
  /// Empty for a step that consists of an HTTP compensation alone.
  saga_call call{};
  /// JSON; empty means null. An http_call has its `body` instead.
  std::string input{};
  /// For an HTTP step before the pivot, the compensating request, or "none" if the step has no effect. A
  /// registered step uses the compensation that was registered with it.
  saga_call compensate{};
  /// Marks the point of no return. Once this step may have started, only its own rejection aborts the saga.
  /// Later steps have no compensation, and are retried until they succeed.
  bool pivot = false;
  in_doubt_policy in_doubt = in_doubt_policy::compensate;
  /// A JSON condition that turns a successful response into a rejection:
  /// `{"path": "$.output.ok", "equals": false}`.
  std::string reject_when{};
  std::vector<std::string> output{};  ///< the fields of the response to keep; empty keeps all
  std::optional<vow::retry> retry{};  ///< for attempts that end in an error
};

/// One run of a saga's function. It is valid only within that function, and is not thread-safe.
///
/// Every method except id() may end the run by throwing an object that does not derive from std::exception:
/// when a step takes long, the saga has aborted, the step differs from the recorded one, or the connection is
/// lost. Catching that object does not resume the run. Later calls throw it again, and the function's result
/// or exception is ignored. A `catch (...)` must therefore rethrow: a loop that retries the call never ends,
/// and blocks a thread and the shutdown.
///
/// The methods throw misuse if the step is invalid or forbidden. A name consists of 1 to 64 letters, digits,
/// '-' and '_'. A repeated name, as in a loop, gets its position as a suffix.
class VOW_EXPORT saga {
 public:
  /// @private
  explicit saga(sdk::SagaRun& run) : run_(&run) {}

  /// Executes a step, with retries, and returns its JSON output. If the step is rejected or runs out of
  /// attempts, the saga aborts and the run ends. An unusable output yields a text that starts with
  /// unusable_output_prefix and is not JSON. Using it in an input, a body or the result throws misuse with
  /// the cause.
  ///
  /// @code
  /// const std::string booking = s.step("hotel", {.call = "hotels/book", .input = input});
  /// @endcode
  std::string step(const std::string& name, const step_options& options);
  /// Stores the JSON value that `compute` returns, and returns the stored value, which is the same in every
  /// run. If `compute` throws, the run ends, and the coordinator retries it with backoff.
  ///
  /// @code
  /// const std::string time = s.record("time", [] { return std::to_string(std::time(nullptr)); });
  /// @endcode
  std::string record(const std::string& name, const std::function<std::string()>& compute);
  /// Waits for `duration`. A long sleep occupies no thread.
  ///
  /// @code
  /// s.sleep("cooling-off", 24h);
  /// @endcode
  void sleep(const std::string& name, std::chrono::milliseconds duration);
  /// Same as sleep(), but until a point in time, which must come from the input, an output or record().
  ///
  /// @code
  /// s.sleep_until("check-in", std::chrono::system_clock::from_time_t(std::stoll(input)));
  /// @endcode
  void sleep_until(const std::string& name, std::chrono::system_clock::time_point time);
  /// Waits for a signal from client::signal_saga(), and returns its JSON body. Only the first signal of a
  /// name counts, so waiting for it again throws misuse, unless the earlier wait has returned its `fallback`. After `timeout`, unless that is 0, returns the JSON value `fallback`, or aborts the saga if
  /// `fallback` is empty.
  ///
  /// @code
  /// if (s.wait_for("approval", 48h, "false") != "true") throw vow::refused("not approved");
  /// @endcode
  std::string wait_for(const std::string& signal, std::chrono::milliseconds timeout = {},
                       const std::string& fallback = {});
  /// Returns the saga's id, for `vow saga show` and client::signal_saga().
  [[nodiscard]] const std::string& id() const;

 private:
  sdk::SagaRun* run_;
};

/// The function of a saga. It receives the JSON input and returns the JSON result, where empty means null. To
/// abort the saga, it throws vow::refused.
using saga_function = std::function<std::string(saga&, const std::string& input)>;

/// Keeps a saga defined in its client; see client::define_saga(). Its destruction ends the runs of the
/// function at their current or next step, and waits for them, so the function must not destroy it. The sagas
/// resume in other processes.
class saga_registration {
 public:
  /// Constructs an object that keeps no saga defined.
  saga_registration() = default;
  /// @private
  explicit saga_registration(std::shared_ptr<void> guard) : guard_(std::move(guard)) {}
  /// Takes over the registration.
  saga_registration(saga_registration&&) noexcept = default;
  /// Ends the current registration, and takes over the other one.
  saga_registration& operator=(saga_registration&&) noexcept = default;

 private:
  std::shared_ptr<void> guard_;
};

/// Options for starting a saga.
struct saga_options {
  /// The idempotency key, of up to 128 bytes. Starting the same saga again with this key returns the first
  /// saga, for at least ten minutes and normally 24 hours after it has finished.
  std::string key{};
  /// The time after which the saga aborts, unless its pivot may have started. With 0, the definition's
  /// timeout applies, which is 24 hours by default and for a saga as code.
  std::chrono::milliseconds timeout{0};
  /// Labels by which operators find the saga, such as `{{"order", "4711"}}`.
  std::map<std::string, std::string> labels{};
  /// The maximum time for which client::start_saga() waits for the saga to finish.
  std::chrono::milliseconds wait{0};
  std::stop_token stop{};
  /// With several clusters, sagas with the same routing key prefer the same cluster; see
  /// run_options::routing_key.
  std::string routing_key{};
  /// With several clusters, runs the saga on the home cluster, as tx::lock() in its steps requires. `key`
  /// implies this.
  bool home = false;
};

/// The state of a saga.
enum class saga_state : std::uint8_t {
  running,       ///< executing its steps
  compensating,  ///< aborted, and compensating its completed steps
  completed,
  compensated,
  forced,  ///< terminated by an operator without further steps
};

/// The progress or outcome of a saga.
struct saga_status {
  std::string id{};
  saga_state state = saga_state::running;
  std::string result{};  ///< JSON; empty unless the saga has completed with a result
  std::string reason{};  ///< the cause of the abort, or of a missing result
};

/// A saga that was started with an idempotency key.
struct saga_key {
  std::string name{};
  std::string key{};
  std::string principal{};  ///< the principal that started the saga; empty for the caller
};

/// The effect of a signal.
enum class signal_result : std::uint8_t {
  accepted,
  duplicate,      ///< the saga already has a signal of this name, possibly from a retry of this call
  timed_out,      ///< the step that waited for the signal has timed out
  saga_finished,  ///< the saga no longer accepts signals
};

}  // namespace vow
