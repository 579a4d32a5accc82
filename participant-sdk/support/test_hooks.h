// Through a probe, tests reach into a client (participant-sdk/testing). In production there is none, and all
// that is left of this is the check of a null pointer.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "coordinator/common/rpc/caller.h"

#include "vow/step.h"

namespace vow::sdk {

enum class Edge : std::uint8_t { before, after };

// A client, as its probe sees it. The probe may use it on any thread, until Probe::end() returns.
class Probed {
 public:
  // Called after the probe has put the client's clock forward.
  virtual void time_jumped() = 0;
  // Whether the probe has ended the client. Then the client must not do or undo anything any more.
  [[nodiscard]] virtual bool is_dead() const = 0;
  // Names of the prepared branches that it holds.
  [[nodiscard]] virtual std::vector<std::string> held() const = 0;
  // Searches each of its resources for branches that are left prepared, as it does by itself from time to
  // time. Returns how many were found, of any age; a resource that another instance searches now counts as
  // one.
  virtual std::size_t recover_all() = 0;

 protected:
  ~Probed() = default;
};

// Stands in front of a channel, and may lose or delay the calls that pass.
class Gate : public rpc::Caller {
 public:
  // Called before the channel is destroyed. Delayed calls end, and nothing is passed on any more.
  virtual void close() = 0;
};

// The probe of one client. Any thread may call it, unless said otherwise.
class Probe {
 public:
  virtual ~Probe() = default;

  // The client lives between these two calls. Each is called once.
  virtual void begin(Probed& client) = 0;
  virtual void end() = 0;

  // The client reaches this edge of a step, of a branch on `resource` or of the transaction. An exception
  // thrown here ends the client, as if its process were killed; from then on every call throws it.
  virtual void reached(step at, Edge edge, const std::string& resource) = 0;
  // Throws if the client has ended in this way.
  virtual void check_alive() = 0;

  // How far its clock is ahead of the machine's monotonic one. It may jump, forward only.
  [[nodiscard]] virtual std::chrono::nanoseconds ahead() const = 0;
  // Converts an age by the machine's clock into an age by this clock.
  [[nodiscard]] virtual std::chrono::milliseconds aged(std::chrono::milliseconds age) const = 0;

  // Makes the gate in front of a channel that is being made.
  [[nodiscard]] virtual std::unique_ptr<Gate> before(rpc::Caller& to) = 0;
};

}  // namespace vow::sdk
