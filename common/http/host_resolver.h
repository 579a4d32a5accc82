// Resolves host names for the HTTP client, each on a short-lived thread, and caches the addresses.
//
// libcurl's own resolver starts a thread for every connection, and joins it when the request times out. One
// slow lookup would then stall the requests to all other hosts.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "common/net/socket.h"

namespace vow::http {

class HostResolver {
 public:
  using Lookup = std::function<net::ResolveResult(const Endpoint&)>;
  using Addresses = Result<std::string, std::string>;  // "10.0.0.7,[fd00::7]", or an error message

  // `lookup` may still be running after the resolver has been destroyed.
  explicit HostResolver(Lookup lookup);
  // Returns nothing until a lookup has finished, and never blocks. At most one lookup runs for each host. The
  // caller must bound the number of hosts.
  [[nodiscard]] std::optional<Addresses> find(const std::string& host);

 private:
  struct State;
  const std::shared_ptr<State> state_;
};

}  // namespace vow::http
