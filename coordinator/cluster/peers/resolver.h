// Asynchronous resolution of peer host names.
//
// Uses getaddrinfo(), so that the system's resolver configuration applies. A lookup can block for many
// seconds, so lookups run sequentially on the thread `vow-names`. Numeric addresses bypass that thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <sys/socket.h>

#include "coordinator/cluster/peers/address.h"

namespace vow::peers {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = 0;
};

using ResolveResult = Result<std::vector<SocketAddress>, std::string>;

// Resolves the address synchronously.
[[nodiscard]] ResolveResult resolve(const Endpoint& address);

class PeerResolver {
 public:
  using Callback = std::function<void(ResolveResult)>;

  PeerResolver();
  // Does not wait for a running lookup. No callback is invoked afterwards.
  ~PeerResolver();
  PeerResolver(const PeerResolver&) = delete;
  PeerResolver& operator=(const PeerResolver&) = delete;

  // Calls `done` immediately for a numeric address, and otherwise later on the resolver thread.
  void resolve(const Endpoint& address, Callback done);

 private:
  struct Shared;
  static void run(const std::shared_ptr<Shared>& shared);
  std::shared_ptr<Shared> shared_;
};

}  // namespace vow::peers
