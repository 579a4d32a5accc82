// Finds the network addresses of a peer's name, without blocking the caller.
//
// The C library looks names up, as for everything else on the machine. That may take many seconds when a name
// server is silent, so it happens on a separate thread, `vow-names`, one name after another. A numeric
// address is never looked up.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <sys/socket.h>

#include "coordinator/cluster/peers/address.h"
#include "coordinator/common/base/result.h"

namespace vow::peers {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = 0;
};

using Resolved = Result<std::vector<SocketAddress>, std::string>;

// Blocks while a name is looked up.
[[nodiscard]] Resolved resolve(const PeerAddress& address);

class PeerResolver {
 public:
  using Done = std::function<void(Resolved)>;

  PeerResolver();
  // Does not wait for a look-up that is in progress. No `done` is called any more.
  ~PeerResolver();
  PeerResolver(const PeerResolver&) = delete;
  PeerResolver& operator=(const PeerResolver&) = delete;

  // For a numeric address `done` is called at once; otherwise later, on the resolver's thread.
  void resolve(const PeerAddress& address, Done done);

 private:
  struct Shared;
  static void run(const std::shared_ptr<Shared>& shared);
  std::shared_ptr<Shared> shared_;
};

}  // namespace vow::peers
