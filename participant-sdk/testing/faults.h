// The injected faults that have not triggered yet.
#pragma once

#include <chrono>
#include <mutex>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "participant-sdk/support/test_hooks.h"

#include "vow/testing.h"

namespace vow::testing {

// A client crash before or after a step.
struct Crash {
  step at;
  sdk::Edge edge;
};

// The effect of a network fault on a request.
struct Passage {
  enum class How : std::uint8_t { lost, answer_lost, late };
  How how = How::lost;
  std::chrono::milliseconds late_by{0};
};
struct Disturbance {
  request what;
  Passage passage;
};

// Thread-safe. Each fault triggers once.
class Faults {
 public:
  void plan(std::variant<Crash, Disturbance> what, const where& which);
  [[nodiscard]] std::size_t left() const;

  // Returns whether the process crashes at this point.
  [[nodiscard]] bool strikes(const std::string& process, step at, sdk::Edge edge,
                             const std::string& resource);
  // Returns the fault for this request, or nullopt to deliver it normally.
  [[nodiscard]] std::optional<Passage> strikes(const std::string& process, request what);

 private:
  struct Planned {
    std::variant<Crash, Disturbance> what;
    where which;
  };
  // Counts down the faults that satisfy `matches`, and removes and returns the first one that is due.
  template <class Fits>
  std::optional<Planned> take(const std::string& process, const std::string& resource, Fits fits);

  mutable std::mutex mutex_;  // guards the members below
  std::vector<Planned> planned_;
};

}  // namespace vow::testing
