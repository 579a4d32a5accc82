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
  static Result<std::shared_ptr<Relay>, std::string> of(const RequestContext& context,
                                                        std::chrono::milliseconds wait);
  // Runs on the loop. Returns false if this node should respond itself: it is the target or knows no leader.
  bool pass_on(const services::Coordinator& from, const std::function<void()>& done);

  std::optional<Response> response;  // set before `done` is called for a forwarded request

 private:
  void take(Result<Sender::Received, std::string> received);

  Sender* sender_ = nullptr;
  std::string member_;
  Sender::Outgoing request_;
};

}  // namespace vow::http
