#include "common/rpc/credentials.h"

#include <utility>

#include "common/base/strings.h"
#include "thrift/gen/client/Coordinator.h"

namespace vow::rpc {

Result<Credentials, std::string> Credentials::load(tls::Options files, std::string token, bool requires_tls) {
  if (!is_printable(token)) {
    return Failure{std::string("the token contains a line break or another control character")};
  }

  // Any certificate or token implies TLS, so that a token is never sent in plain text.
  Credentials credentials{std::move(files), std::move(token)};
  const tls::Options& given = credentials.files;
  const bool has_files = !given.ca_file.empty() || !given.cert_file.empty() || !given.key_file.empty();
  if (!requires_tls && !has_files && credentials.token.empty()) return credentials;

  auto context = tls::Context::load(given);
  if (!context) return Failure{context.error()};
  credentials.tls = *std::move(context);
  return credentials;
}

ChannelOptions Credentials::channel_to(const Endpoint& endpoint) const {
  ChannelOptions options{.host = endpoint.host, .port = endpoint.port, .tls = tls};
  if (token.empty()) return options;

  wire::AuthenticateRequest request;
  request.token = token;
  options.greeting = greeting(request);
  return options;
}

std::string greeting(const wire::AuthenticateRequest& request) {
  wire::Coordinator_authenticate_pargs arguments;
  arguments.request = &request;
  CallFrame& frame = CallFrame::encode("authenticate", arguments);
  frame.set_seqid(-1);
  return std::string(frame.bytes());
}

}  // namespace vow::rpc
