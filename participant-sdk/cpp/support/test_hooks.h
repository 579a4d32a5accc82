// The interfaces through which the test kit (testkit) controls a client. In production
// the probe is null, and each hook costs one pointer check.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/rpc/caller.h"

#include "vow/testing/step.h"

namespace vow::sdk {

enum class Edge : std::uint8_t { before, after };

// The client operations available to a probe, on any thread, until Probe::end() returns.
class ProbeTarget {
 public:
  // Notifies the client that its clock was advanced.
  virtual void time_jumped() = 0;
  // Returns whether the client has crashed, after which it must have no further effects.
  [[nodiscard]] virtual bool is_dead() const = 0;
  // Returns the names of the prepared branches that the client holds.
  [[nodiscard]] virtual std::vector<std::string> held() const = 0;
  // Runs a recovery scan on every resource. Returns the number of prepared branches of any age; a resource
  // that another process is scanning counts as one.
  virtual std::size_t recover_all() = 0;

 protected:
  ~ProbeTarget() = default;
};

// A wrapper around a channel that may drop or delay calls.
class Interceptor : public rpc::Caller {
 public:
  // Fails the delayed calls and stops forwarding. Called before the channel is destroyed.
  virtual void close() = 0;
};

// The test hooks of one client. Thread-safe.
class Probe {
 public:
  virtual ~Probe() = default;

  // Called once each, at the start and the end of the client's lifetime.
  virtual void begin(ProbeTarget& client) = 0;
  virtual void end() = 0;

  // Called before and after each protocol step. `resource` is empty for a step of the whole transaction. An
  // exception crashes the client, and every later call throws it too.
  virtual void reached(step at, Edge edge, const std::string& resource) = 0;
  // Throws if the client has crashed.
  virtual void check_alive() = 0;

  // Returns the offset from the system's monotonic clock. It never decreases.
  [[nodiscard]] virtual std::chrono::nanoseconds offset() const = 0;
  // Converts an age in real time to an age by the test clock.
  [[nodiscard]] virtual std::chrono::milliseconds adjust_age(std::chrono::milliseconds age) const = 0;

  // Creates the interceptor for a channel that is under construction.
  [[nodiscard]] virtual std::unique_ptr<Interceptor> intercept(rpc::Caller& channel) = 0;
};

}  // namespace vow::sdk
