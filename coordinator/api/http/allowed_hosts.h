// Protects a node from web pages in an operator's browser.
//
// A page can point its own DNS name at a node (DNS rebinding), so `Host` must be a name of the node. IP
// literals and loopback names are safe, because no DNS server controls them. A page can also send writes to
// another origin, so their `Origin` must be the node itself or a configured proxy.
#pragma once

#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/api/http/message.h"

namespace vow::http {

// Thread-safe.
class AllowedHosts {
 public:
  // `configured` is a comma-separated list of `host` or `host:port` (http.allowed_hosts).
  explicit AllowedHosts(std::string_view configured = {});

  // Sets the addresses, as `host:port`, of this node and the other members.
  void set_node_addresses(const std::vector<std::string>& addresses);
  // Returns the rejection of a request, or nullopt if the request is allowed. `requires_https` rejects writes
  // from pages without TLS, which an attacker on the network can forge.
  [[nodiscard]] std::optional<services::Error> check(const Request& request, bool requires_https) const;

 private:
  [[nodiscard]] bool is_known(const std::string& host) const;

  std::set<std::string> configured_;
  std::set<std::string> configured_hosts_;  // without ports
  mutable std::mutex mutex_;                // guards node_hosts_
  std::set<std::string> node_hosts_;
};

}  // namespace vow::http
