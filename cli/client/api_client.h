// Typed client for the HTTP API of a cluster.
//
// Endpoints are tried in order, and the node that accepts a request forwards it to the leader if necessary. A
// request that changes state is never resent once it may have arrived: the outcome is then unknown, and the
// command exits with 3.
#pragma once

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "cli/errors/error.h"
#include "cli/format/json.h"
#include "common/base/endpoint.h"
#include "common/errors/codes.h"
#include "common/rpc/credentials.h"
#include "coordinator/api/calls/json.h"
#include "thrift/gen/client/calls.h"

namespace vow::cli {

// An API method with its request and response types.
template <class Request, class Response>
struct ApiCall {
  const api::Method& method;
};

namespace calls {
#define VOW_DESCRIBE(name, Request, Response) \
  inline constexpr ApiCall<Request, Response> name{api::methods::name};
VOW_CALLS(VOW_DESCRIBE)
#undef VOW_DESCRIBE
}  // namespace calls

template <class Response>
struct Reply {
  Response body;
  json::Object json;  // as received, including fields that this version does not know
  Endpoint node;

  const Response* operator->() const { return &body; }
};

// All calls throw CommandFailed with a message that starts with `error_prefix`, such as "cannot list
// transactions".
class Client {
 public:
  struct Options {
    std::vector<NodeAddress> endpoints;
    std::chrono::milliseconds connect_timeout{2'000};
    std::chrono::milliseconds response_timeout{20'000};
    rpc::Credentials credentials{};
  };
  explicit Client(Options options) : options_(std::move(options)), endpoints_(options_.endpoints) {}

  // Sends the request to the first endpoint that accepts it.
  template <class Request, class Response>
  Reply<Response> call(const std::string& error_prefix, ApiCall<Request, Response> api_call,
                       const Request& request = {}) const {
    return call_nodes({}, error_prefix, api_call, request);
  }
  // Has the request forwarded to the leader. A node that cannot reach a leader responds itself.
  template <class Request, class Response>
  Reply<Response> call_leader(const std::string& error_prefix, ApiCall<Request, Response> api_call,
                              const Request& request = {}) const {
    return call_nodes({}, error_prefix, api_call, request, "leader");
  }
  // Calls the leader for the pages of a list, until it is complete or has `request.limit` entries.
  template <class Request, class Response, class Entry>
  Reply<Response> list(const std::string& error_prefix, ApiCall<Request, Response> api_call, Request request,
                       std::vector<Entry> Response::* member) const {
    Reply<Response> reply = call_leader(error_prefix, api_call, request);
    std::vector<Entry>& entries = reply.body.*member;
    const std::int32_t limit = request.limit;
    const auto needs_more = [&] { return reply->__isset.next_cursor && std::ssize(entries) < limit; };
    if (!needs_more()) return reply;

    while (needs_more()) {
      request.__set_after(reply->next_cursor);
      request.limit = limit - static_cast<std::int32_t>(entries.size());
      const Response page = call_leader(error_prefix, api_call, request).body;
      entries.insert(entries.end(), (page.*member).begin(), (page.*member).end());
      reply.body.next_cursor = page.next_cursor;
      reply.body.__isset.next_cursor = page.__isset.next_cursor;
    }

    reply.json = *json::parse_object(api::to_json(reply.body));
    return reply;
  }
  // Tries these HTTP addresses, or the endpoints if `nodes` is empty. `member` is the Vow-Member header.
  template <class Request, class Response>
  Reply<Response> call_nodes(const std::vector<Endpoint>& nodes, const std::string& error_prefix,
                             ApiCall<Request, Response> api_call, const Request& request,
                             std::string member = {}) const {
    HttpRequest encoded = encode(api_call.method, api::to_json(request), api::to_json(Request()));
    encoded.member = std::move(member);
    const auto [body, node] = send(nodes, error_prefix, encoded);

    Reply<Response> reply{{}, parse_json(body), node};
    if (!reply.json) {
      throw CommandFailed({error_prefix, url(node), "the response is not a JSON object",
                           "Check that this is the HTTP address of a Vow node.", codes::invalid_response});
    }
    if (api::ValidationError parse_error;
        !api::from_json<api::ParseMode::lenient>(*json::Text::parse_body(body), reply.body, parse_error)) {
      throw CommandFailed({error_prefix, to_string(node), parse_error.text(),
                           "Check that this binary and the server have compatible versions.",
                           codes::invalid_response});
    }
    return reply;
  }

  [[nodiscard]] const rpc::Credentials& credentials() const { return options_.credentials; }
  // Returns the client ports of the endpoints. Queries the nodes that are given by their HTTP address.
  [[nodiscard]] std::vector<Endpoint> client_addresses(const std::string& error_prefix) const;

 private:
  struct HttpRequest {
    std::string method;
    std::string target;
    std::string body{};
    std::string member{};
  };
  struct HttpResponse {
    int status = 0;
    std::string body;
  };
  struct NoResponse {
    std::string cause;
    bool may_have_arrived = false;
    bool timed_out = false;
  };

  // Distributes the fields of a request over path, query and body. Omits fields that equal their default.
  [[nodiscard]] static HttpRequest encode(const api::Method& method, const std::string& fields,
                                          const std::string& defaults);
  [[nodiscard]] Result<HttpResponse, NoResponse> exchange(const Endpoint& node, const HttpRequest& request,
                                                          std::chrono::milliseconds timeout) const;
  // Returns the body of a successful response, and its node.
  [[nodiscard]] std::pair<std::string, Endpoint> send(const std::vector<Endpoint>& nodes,
                                                      const std::string& error_prefix,
                                                      const HttpRequest& request) const;
  [[nodiscard]] std::string url(const Endpoint& node) const;
  // Determines the protocol of a `host:port` without a scheme. It stays unspecified if the node is
  // unreachable.
  void detect_protocol(NodeAddress& address) const;
  // Returns the node's HTTP address, or the reason why it is unknown.
  [[nodiscard]] Result<Endpoint, std::string> resolve_http(NodeAddress& address) const;

  Options options_;
  mutable std::vector<NodeAddress> endpoints_;  // with the protocols detected so far
};

// Returns the address at which this process reaches a member's HTTP API, or the reason why there is none.
[[nodiscard]] Result<Endpoint, std::string> http_address(const Reply<wire::ClusterInfo>& cluster,
                                                         const wire::MemberInfo& member);

}  // namespace vow::cli
