#include "coordinator/api/http/relay.h"

#include <fmt/format.h>

#include "coordinator/common/base/strings.h"

namespace vow::http {

using Code = services::Error::Code;

Result<std::shared_ptr<Relay>, std::string> Relay::create(const RouteContext& context,
                                                          std::chrono::milliseconds wait) {
  const Request& request = context.request;
  const api::Method& method = context.call->method;
  const std::string member(request.header("vow-member"));
  if (member.empty()) return std::shared_ptr<Relay>();
  if (member != "leader" && !api::is_node(member))
    return Failure{fmt::format("Vow-Member: expected a node ID or \"leader\", got {}", vow::quoted(member))};
  if (method.role != "operator" || context.options.relay_client == nullptr)
    return Failure{std::string("Vow-Member: only operator calls are forwarded; call that member directly")};
  const auto relay = std::make_shared<Relay>();
  relay->client_ = context.options.relay_client;
  relay->member_ = member;
  relay->request_ = {.method = std::string(method.verb),
                     .url = request.target,
                     .headers = {{"content-type", "application/json"}},
                     .body = request.body,
                     .timeout = wait,
                     .max_response_bytes = 8u << 20,
                     // Reserve capacity for admin actions.
                     .max_in_flight = method.verb == "GET" ? 128u : 160u};
  return relay;
}

bool Relay::forward(const services::Coordinator& coordinator, const std::function<void()>& done) {
  const NodeId target =
      member_ == "leader" ? coordinator.node().raft().leadership().leader : NodeId(*parse_number(member_));
  if (target.is_zero() || target == coordinator.node().self()) return false;
  const auto members = coordinator.members();
  const auto known = members.find(target);
  const auto own = members.find(coordinator.node().self());
  if (known == members.end() || !is_plain_address(known->second.http) ||
      (own != members.end() && own->second.http == known->second.http)) {
    response =
        error_response(Code::not_ready, fmt::format("no usable HTTP address for node {}: set http.advertise "
                                                    "to an address that the other members can reach",
                                                    to_string(target)));
    done();
    return true;
  }
  request_.url.insert(0, "http://" + known->second.http);
  client_->send(request_,
                [self = shared_from_this(), done](Result<Client::ClientResponse, std::string> received) {
                  self->on_response(std::move(received));
                  done();
                });
  return true;
}

void Relay::on_response(Result<Client::ClientResponse, std::string> received) {
  if (!received) {
    const bool is_read = request_.method == "GET";
    response = error_response(
        is_read ? Code::not_ready : Code::unknown,
        fmt::format("the member did not respond{}: {}",
                    is_read ? "" : ", and the request may have taken effect", received.error()));
  } else if (received->body.empty()) {
    response = error_response(
        Code::invalid, "the response is too large to forward; lower the limit or call the member directly");
  } else {
    response = {.status = received->status, .body = std::move(received->body)};
  }
}

}  // namespace vow::http
