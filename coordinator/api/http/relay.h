// Forwards a call to the member named in its Vow-Member header (a node ID or "leader"), so that a browser can
// query all nodes through a single tunnel or container port.
#pragma once

#include <optional>

#include "coordinator/api/http/client.h"
#include "coordinator/api/http/route.h"

namespace vow::http {

class Relay : public std::enable_shared_from_this<Relay> {
 public:
  // Returns null if the request names no member, or an error if the header is invalid.
  static Result<std::shared_ptr<Relay>, std::string> create(const RouteContext& context,
                                                            std::chrono::milliseconds wait);
  // Runs on the loop. Returns false if this node should respond itself: it is the target or knows no leader.
  bool forward(const services::Coordinator& coordinator, const std::function<void()>& done);

  std::optional<Response> response;  // set before `done` is called for a forwarded request

 private:
  void on_response(Result<Client::ClientResponse, std::string> received);

  Client* client_ = nullptr;
  std::string member_;
  Client::OutgoingRequest request_;
};

}  // namespace vow::http
