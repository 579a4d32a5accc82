// A transaction whose only work is one call to a service. It is an initiator of the stateless protocol
// (docs/internals/stateless-protocol.md), so it needs only the HTTP API and the role `initiator`.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "cli/client/context.h"
#include "common/http/client.h"

namespace vow::cli {

using ServiceRequest = http::Client::OutgoingRequest;

struct ServiceResponse {
  int status = 0;    // 0 if the request was sent, but no response arrived
  std::string body;  // or the reason why there is no response
  // From `vow-branches`. Unset if that header is missing or malformed.
  std::optional<std::vector<wire::Preparation>> branches{};
  // From `vow-failed`: the service has rolled the request back, although the status is 2xx.
  bool is_marked_as_failed = false;
};

// Throws CommandFailed after SIGINT or SIGTERM. The first call installs their handler.
void throw_if_interrupted();

// All methods throw CommandFailed.
class ServiceCall {
 public:
  // Begins the transaction. Seata's clients can join only a registered one.
  ServiceCall(const Context& context, ServiceRequest request, bool is_registered);
  // Rolls back the transaction, unless it has finished.
  ~ServiceCall();
  ServiceCall(const ServiceCall&) = delete;
  ServiceCall& operator=(const ServiceCall&) = delete;

  [[nodiscard]] const std::string& xid() const { return xid_; }

  // Sends the request once. Throws if it cannot have reached the service.
  [[nodiscard]] ServiceResponse send() const;
  // These wait for the branches, and return the number of those that have not confirmed the outcome in time.
  [[nodiscard]] int roll_back();
  [[nodiscard]] int commit(const ServiceResponse& response);

 private:
  [[nodiscard]] int request_rollback(std::chrono::milliseconds wait);

  const Context& context_;
  const Client coordinator_;
  ServiceRequest request_;
  const bool is_registered_;
  std::string xid_;
  bool is_finished_ = false;
};

}  // namespace vow::cli
