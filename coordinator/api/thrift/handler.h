// Serves the client API over Thrift.
//
//    I/O thread   decodes and validates a burst of calls (coordinator/api/calls)
//    loop         executes the whole burst as one task
//    loop         at the end of the iteration, returns the completed calls in one task per I/O thread
//    I/O thread   writes the responses
//
// If the loop's queue is full, every call in the burst fails with `overloaded`. Each I/O thread has one `expensive`
// call in flight, and queues the others by connection. When a connection closes, its calls are cancelled and the
// sessions that polled over it are reported as disconnected. Calls may outlive their connection and this object;
// their responses are then dropped.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "coordinator/common/net/message.h"
#include "coordinator/common/net/service.h"
#include "coordinator/service/coordinator.h"
#include "coordinator/service/types/call_budget.h"

namespace vow::rpc {

struct HandlerOptions {
  net::MessageLimits limits{};
  std::shared_ptr<services::CallBudget> budget = std::make_shared<services::CallBudget>();
  // Allows admin actions over Thrift. If false, they are accepted only over HTTP.
  bool allow_admin = false;
  // Audit log: called on an I/O thread with each admin action and its result.
  std::function<void(const std::string&)> on_admin_action = [](const std::string&) {};
};

class Handler final : public net::Service {
 public:
  // Must be created before the loop starts. Serves a single server with at most `io_threads` threads. The
  // loop must outlive the server.
  Handler(const HandlerOptions& options, services::Loop& loop, std::size_t io_threads);
  ~Handler() override;

  void on_start(const std::vector<std::shared_ptr<net::Io>>& ios) override;
  std::string call(net::Io& io, CallId id, net::Bytes message) override;
  void on_close(net::Io& io, const CallId& connection) override;
  void on_batch_end(net::Io& io) override;

 private:
  struct Shared;
  struct PerIo;

  const HandlerOptions options_;
  services::Loop& loop_;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace vow::rpc
