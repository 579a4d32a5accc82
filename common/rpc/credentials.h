// The certificates and the token with which the SDK and the command line connect to a cluster.
#pragma once

#include <memory>
#include <string>

#include "common/rpc/channel.h"
#include "thrift/gen/client/client_types.h"

namespace vow::rpc {

struct Credentials {
  tls::Options files{};
  std::string token{};
  std::shared_ptr<tls::Context> tls{};  // null for plain connections

  // Enables TLS if any credential is given, so that a token is never sent in plain text.
  [[nodiscard]] static Result<Credentials, std::string> load(tls::Options files, std::string token,
                                                             bool requires_tls = false);
  // Returns the options of a channel that presents these credentials on each of its connections.
  [[nodiscard]] ChannelOptions channel_to(const Endpoint& endpoint) const;
};

// Returns a ChannelOptions::greeting that makes this call.
[[nodiscard]] std::string greeting(const wire::AuthenticateRequest& request);

}  // namespace vow::rpc
