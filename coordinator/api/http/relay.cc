#include "coordinator/api/http/relay.h"

#include <fmt/format.h>

#include "coordinator/common/base/strings.h"

namespace vow::http {

using Code = services::Problem::Code;

Result<std::shared_ptr<Relay>, std::string> Relay::of(const RequestContext& context,
                                                      std::chrono::milliseconds wait) {
  const Request& request = context.request;
  const api::Method& method = context.call->method;
  if (request.member.empty()) return std::shared_ptr<Relay>();
  if (request.member != "leader" && !api::is_node(request.member))
    return Failure{
        fmt::format("Vow-Member: expected a node ID or \"leader\", got {}", vow::quoted(request.member))};
  if (method.role != "operator" || context.options.to_members == nullptr)
    return Failure{
        std::string("Vow-Member: only operator calls are forwarded; call that member directly")};
  const auto relay = std::make_shared<Relay>();
  relay->sender_ = context.options.to_members;
  relay->member_ = request.member;
  relay->request_ = {.method = std::string(method.verb),
                     .url = request.target,
                     .headers = {{"content-type", "application/json"}},
                     .body = request.body,
                     .timeout = wait,
                     .response_bytes_max = 8u << 20,
                     // Reserve capacity for admin actions.
                     .at_once_max = method.verb == "GET" ? 128u : 160u};
  return relay;
}

bool Relay::pass_on(const services::Coordinator& from, const std::function<void()>& done) {
  const NodeId to =
      member_ == "leader" ? from.node().raft().leadership().leader : NodeId(*parse_number(member_));
  if (to.is_zero() || to == from.node().self()) return false;
  const auto members = from.members();
  const auto known = members.find(to);
  const auto own = members.find(from.node().self());
  if (known == members.end() || !is_plain_address(known->second.http) ||
      (own != members.end() && own->second.http == known->second.http)) {
    response =
        refuse(Code::not_ready, fmt::format("no usable HTTP address for node {}: set http.advertise "
                                            "to an address that the other members can reach",
                                            to_string(to)));
    done();
    return true;
  }
  request_.url.insert(0, "http://" + known->second.http);
  sender_->send(request_, [self = shared_from_this(), done](Result<Sender::Received, std::string> received) {
    self->take(std::move(received));
    done();
  });
  return true;
}

void Relay::take(Result<Sender::Received, std::string> received) {
  if (!received) {
    const bool only_reads = request_.method == "GET";
    response = refuse(only_reads ? Code::not_ready : Code::unknown,
                      fmt::format("the member did not respond{}: {}",
                                  only_reads ? "" : ", and the request may have taken effect", received.error()));
  } else if (received->body.empty()) {
    response = refuse(Code::invalid,
                      "the response is too large to forward; lower the limit or call the member directly");
  } else {
    response = {.status = received->status, .body = std::move(received->body)};
  }
}

}  // namespace vow::http
