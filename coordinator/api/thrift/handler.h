// The clients' service on top of a coordinator.
//
//   I/O thread   reads the calls of a burst, within their limits     (coordinator/api/calls)
//   loop         carries the whole burst out, as one task
//   loop         at the end of its turn hands back what is answered: one task for each I/O thread, hence at
//                most one wake-up
//   I/O thread   writes the answers
//
// If the loop takes no more work, each call of the burst is answered `overloaded`. Calls that are answered
// later (poll, commit, rollback) may outlive their connection and this object; their answers are then
// dropped. When a connection closes, the coordinator is told that sessions which polled over it are cut off.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "coordinator/common/net/message.h"
#include "coordinator/common/net/service.h"
#include "coordinator/service/coordinator.h"

namespace vow::rpc {

struct HandlerOptions {
  net::MessageLimits limits{};
  // How many calls the loop may have unanswered, long polls included. Others are answered `overloaded`.
  std::size_t waiting_max = 200'000;
  // Whether operators may also make changes here, and not only look. If not, they make changes by HTTP only.
  bool takes_operator_acts = false;
  // Called on an I/O thread with each act of an operator and its result, for the log.
  std::function<void(const std::string&)> on_operator_act = [](const std::string&) {};
};

class Handler final : public net::Service {
 public:
  // Create it before the loop starts. It serves a single server, which has at most `io_threads` threads. The
  // loop must outlive the server.
  Handler(const HandlerOptions& options, services::Loop& loop, std::size_t io_threads);
  ~Handler() override;

  void attached(const std::vector<std::shared_ptr<net::Io>>& ios) override;
  std::string call(net::Io& io, CallId id, net::Bytes message) override;
  void closed(net::Io& io, const CallId& connection) override;
  void end_of_burst(net::Io& io) override;

 private:
  struct Shared;
  struct PerIo;

  const HandlerOptions options_;
  services::Loop& loop_;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace vow::rpc
