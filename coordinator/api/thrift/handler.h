// Serves the client API over Thrift.
//
//    I/O thread   decodes and validates a burst of calls (coordinator/api/calls)
//    loop         executes the burst request by request, for each client in turn
//    loop         at the end of the iteration, returns the completed calls in one task per I/O thread
//    I/O thread   writes the responses
//
// If the loop rejects a burst, each of its calls fails with `overloaded`. Each I/O thread has one `expensive`
// call in flight, and queues the others by client. It pauses them after a large response, whose encoding
// delays other calls. When a connection closes, its calls are cancelled and the sessions that polled over it
// are reported as disconnected. Calls may outlive their connection and this object; their responses are then
// dropped.
//
// The calls of a connection share one identity: its certificate, or the token of its last `authenticate`
// call, or the principal that a member asserts in that call. A connection is closed about a second after that
// identity has become invalid or was rejected.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/net/message.h"
#include "common/net/service.h"
#include "coordinator/api/calls/audit_log.h"
#include "coordinator/service/coordinator.h"
#include "coordinator/service/types/call_budget.h"

namespace vow::rpc {

struct HandlerOptions {
  net::MessageLimits limits{};
  std::shared_ptr<services::CallBudget> budget = std::make_shared<services::CallBudget>();
  // Allows admin actions over Thrift. If false, they are accepted only over HTTP.
  bool allow_admin = false;
  std::shared_ptr<const api::Authenticator> authenticator{};  // null disables authentication
  std::shared_ptr<api::AuditLog> audit = std::make_shared<api::AuditLog>();
};

class Handler final : public net::Service {
 public:
  // Must be created before the loop starts. Serves a single server with at most `io_threads` threads. The
  // loop must outlive the server.
  Handler(const HandlerOptions& options, services::Loop& loop, std::size_t io_threads);
  ~Handler() override;

  void on_start(const std::vector<std::shared_ptr<net::Io>>& ios) override;
  std::string call(net::Io& io, CallId id, net::Bytes message) override;
  void on_open(net::Io& io, const CallId& connection) override;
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
