// A call that names another member in the header Vow-Member, by its id or as "leader", is passed on to it. So a
// browser that reaches one node, through a tunnel or a container's port, can ask all of them.
#pragma once

#include <optional>

#include "coordinator/api/http/client.h"
#include "coordinator/api/http/route.h"

namespace vow::http {

class Relay : public std::enable_shared_from_this<Relay> {
 public:
  // Null: the request names no member. The error is a sentence.
  static Result<std::shared_ptr<Relay>, std::string> of(const RequestContext& context,
                                                        std::chrono::milliseconds wait);
  // Called on the loop. False: this node is meant, or knows of no leader, and answers by itself.
  bool pass_on(const services::Coordinator& from, const std::function<void()>& done);

  std::optional<Response> response;  // once it was passed on and `done` was called

 private:
  void take(Result<Sender::Received, std::string> received);

  Sender* sender_ = nullptr;
  std::string member_;
  Sender::Outgoing request_;
};

}  // namespace vow::http
