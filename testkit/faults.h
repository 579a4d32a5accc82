// The injected faults that have not triggered yet.
#pragma once

#include <chrono>
#include <mutex>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "participant-sdk/cpp/support/test_hooks.h"

#include "vow/testing.h"

namespace vow::testing {

// A client crash before or after a step.
struct Crash {
  step at;
  sdk::Edge edge;
};

// The effect of a network fault on a request.
struct NetworkEffect {
  enum class Kind : std::uint8_t { drop_request, drop_response, delayed };
  Kind kind = Kind::drop_request;
  std::chrono::milliseconds delay{0};
};
struct NetworkFault {
  request type;
  NetworkEffect effect;
};

// Thread-safe. Each fault triggers once.
class Faults {
 public:
  void add(std::variant<Crash, NetworkFault> fault, const fault_filter& filter);
  [[nodiscard]] std::size_t pending() const;

  // Returns whether the process crashes at this point.
  [[nodiscard]] bool trigger(const std::string& process, step at, sdk::Edge edge,
                             const std::string& resource);
  // Returns the fault for this request, or nullopt to deliver it normally.
  [[nodiscard]] std::optional<NetworkEffect> trigger(const std::string& process, request type);

 private:
  struct PendingFault {
    std::variant<Crash, NetworkFault> fault;
    fault_filter filter;
  };
  // Counts down the faults that satisfy `matches`, and removes and returns the first one that is due.
  template <class Predicate>
  std::optional<PendingFault> take(const std::string& process, const std::string& resource,
                                   Predicate matches);

  mutable std::mutex mutex_;  // guards the members below
  std::vector<PendingFault> pending_;
};

}  // namespace vow::testing
