// The HTTP server of `vow agent`, with /metrics, /livez and /readyz. It has no authentication.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "agent/serving/served_database.h"
#include "common/base/endpoint.h"

#include "vow/relay.h"

namespace vow::agent {

struct AgentStatus {
  std::map<std::string, ServingStatus> served{};  // by resource
  std::map<std::string, relay_status> relays{};   // by resource
};

class Monitor {
 public:
  // Calls `statuses` on the server's threads. Throws vow::error if it cannot listen.
  Monitor(const Endpoint& address, std::function<AgentStatus()> statuses);
  ~Monitor();

  [[nodiscard]] std::string address() const;

 private:
  struct Server;
  std::unique_ptr<Server> server_;
};

}  // namespace vow::agent
