// Checks planned sagas from outside: by the requests that nodes send, their effects at the services, and the responses
// to clients. It reads neither the log nor the state of a node.
//
// - A key starts one saga until it may have expired, and other content is a conflict. The outcome stays available.
// - A step takes effect at most once. Its key changes only after a rejection, at an operator's request.
// - A step is sent only after its predecessors have taken effect and its timers have run out, and never if it is skipped.
// - Requests, results, replayed outputs and the responses to signals agree on the value of each step, digit by digit.
// - Every request has the trace context of the start, whichever leader sends it.
// - A saga aborts only with a cause, and never after its pivot has taken effect. It is compensated in reverse order.
// - A completed saga has all of its effects, and a compensated saga has none, then or later. `on_end` reports the same.
// - All runs of a function continue one list of steps, and none ends the saga without having seen all of them.
//
// A deposed leader may still send any request that was once valid, so each check of a request holds from then on.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coordinator/service/types/requests.h"
#include "tests/sim/saga/plan.h"
#include "tests/sim/world.h"

namespace vow::sim::coordinator {

// An HTTP request, as a service understands it.
struct RestCall {
  enum class Kind : std::uint8_t { step, compensation, on_end };

  Kind kind = Kind::step;
  const Plan* plan = nullptr;
  sagas::SagaId saga{};
  std::size_t step = 0;
  std::string key{};
  std::string body{};
  std::string traceparent{};
};

// The leader that sends a request, with its monotonic clock.
struct RestSender {
  NodeId node{};
  Term term{};
  std::uint64_t monotonic_ms = 0;
};

class EffectChecker {
 public:
  explicit EffectChecker(World& world) : world_(world) {}

  // Registers a plan, whose number must be plans().
  const Plan& add(Plan drawn);
  [[nodiscard]] std::size_t plans() const { return orders_.size(); }
  [[nodiscard]] const Plan& plan_of(std::size_t number) const { return orders_.at(number).plan; }
  // Returns a value that is unique in the run.
  [[nodiscard]] std::string next_value();

  // Observations of the services.
  void check_request(const RestCall& call, const RestSender& sender);
  void record_effect(const RestCall& call, const std::string& value);
  void record_rejection(const RestCall& call);
  void record_compensation(const RestCall& call);
  void record_notification(const RestCall& call) { execution_of(*call.plan, call.saga).is_notified = true; }

  // Responses to clients, whether or not they are delivered (response_checks.cc).
  using StatusResult = Result<services::SagaStatus, services::Error>;
  void check_start(const Plan& plan, bool has_other_content, bool is_recovering,
                   const StatusResult& response);
  void check_await(const Plan& plan, const sagas::SagaId& saga, const StatusResult& response);
  void check_signal(const Plan& plan, std::size_t step, const std::string& value,
                    const wire::SignalResponse& response);
  void check_replay(const Plan& plan, const sagas::SagaId& saga, std::size_t step, const std::string& version,
                    const wire::AddStepResponse& response);

  // Records that a function reports an error after it has seen this many outputs.
  void record_exception(const Plan& plan, const sagas::SagaId& saga, std::size_t outputs);
  void record_new_key_request(const sagas::SagaId& saga) { new_key_requests_.insert(saga); }
  // Returns the version of the function that added Plan::changed_step, or an empty string if that is not known.
  [[nodiscard]] std::string version_of(const sagas::SagaId& saga) const;

  // Continues after a restore. Of the earlier plans, only the sagas that have lost no progress are still checked.
  void restored(std::set<sagas::SagaId> intact);
  // Checks the effects once all sagas have finished.
  void check_end() const;

 private:
  struct Order {
    Plan plan;
    std::uint64_t created_ms = 0;
    bool predates_restore = false;
    std::optional<sagas::SagaId> saga{};  // the latest with this key
  };
  struct SendTime {
    RestSender sender{};
    std::uint64_t true_ms = 0;
  };
  struct StepRecord {
    std::string value{};  // empty until it is observed
    bool has_effect = false;
    bool is_compensated = false;
    bool is_signaled = false;
    std::optional<SendTime> first_sent{};
  };
  // The observations of one saga.
  struct Execution {
    sagas::SagaId id{};
    const Order* order = nullptr;
    bool is_exempt = false;  // a restore has lost some of its history
    std::vector<StepRecord> steps{};
    // The idempotency keys of each call, and whether the service has rejected them.
    std::map<std::pair<RestCall::Kind, std::size_t>, std::map<std::string, bool>> keys{};
    std::size_t known_steps = 0;  // the saga has at least this many
    std::optional<std::size_t> latest_exception{};
    std::string version{};
    bool is_rejected = false;  // up to the pivot
    bool is_aborted = false;
    std::string outcome{};
    std::size_t final_steps = 0;  // the number of steps according to the result
    bool is_notified = false;

    [[nodiscard]] const Plan& plan() const { return order->plan; }
    // Throws a Violation of `invariant` unless the condition holds or the saga is exempt.
    void require(bool condition, const char* invariant, std::string_view details) const;
    // Returns the first call among the known steps that lacks its effect.
    [[nodiscard]] std::optional<std::size_t> missing_effect() const;
    // Returns the first step from `first` on that has an effect.
    [[nodiscard]] std::optional<std::size_t> remaining_effect(std::size_t first = 0) const;
    void observe_step(std::size_t step);
    void observe_version(const std::string& observed);
    void observe_value(std::size_t step, std::string_view value);
    // Observes the values of the first `count` steps in a request or result.
    void observe_values(std::size_t count, std::string_view object);
  };

  [[nodiscard]] std::uint64_t true_ms() const {
    return (world_.clock.now() + world_.skipped_time) / millisecond;
  }
  // Returns the observations of a saga. A new id is checked against the earlier saga with the plan's key.
  Execution& execution_of(const Plan& plan, const sagas::SagaId& saga);
  [[nodiscard]] bool may_have_expired(const Order& order) const;
  [[nodiscard]] bool has_abort_cause(const Execution& execution) const;
  void observe_abort(Execution& execution) const;
  void check_key(Execution& execution, const RestCall& call);
  void check_step(Execution& execution, const RestCall& call, const RestSender& sender);
  void check_compensation(Execution& execution, const RestCall& call);
  void check_timers(const Execution& execution, std::size_t step, const RestSender& sender);
  void check_outcome(Execution& execution, const std::string& state, std::string_view result);

  World& world_;
  std::deque<Order> orders_;
  std::map<sagas::SagaId, Execution> executions_;
  std::set<sagas::SagaId> intact_;  // at the last restore
  std::set<sagas::SagaId> new_key_requests_;
  std::uint64_t last_value_ = 0;
};

}  // namespace vow::sim::coordinator
