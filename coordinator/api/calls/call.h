// Life cycle of a Thrift or HTTP request:
//
//    reading thread   an Entry creates and validates the Call; the front end calls set_caller() and admit()
//    event loop       execute() checks names and owners (authorization.h) and runs the handler
//    writing thread   write() or response_json() encodes the response
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

#include "common/base/call_id.h"
#include "coordinator/api/calls/audit_log.h"
#include "coordinator/api/calls/contract.h"
#include "coordinator/api/calls/json.h"
#include "coordinator/service/coordinator.h"
#include "coordinator/service/types/call_budget.h"

namespace vow::api {

using Protocol = apache::thrift::protocol::TProtocol;

// A single request or a batch. A batch completes when its last request does; a rejected request does not
// affect the others.
class Call : public std::enable_shared_from_this<Call> {
 public:
  Call(const Method& target, std::size_t requests) : method(target), requests_(requests) {}
  virtual ~Call();

  [[nodiscard]] std::size_t size() const { return requests_; }
  // Returns true if the response is ready. An invalid or empty call is complete without being executed.
  [[nodiscard]] bool is_complete() const { return pending_ == 0; }
  // Sets the caller, and rejects the call unless the caller has a required role. `audit` receives the call's
  // rejection, or its result if it is an admin action.
  void set_caller(const Identity& identity, const std::shared_ptr<AuditLog>& audit);
  // Charges the call to the budget until it is destroyed. An overloaded budget rejects the call or cancels
  // its wait.
  void admit(const std::shared_ptr<services::CallBudget>& budget);
  // Makes the call wait no longer than the next tick.
  void cancel_wait();
  // Adds a response to the call's charge. Returns false if it does not fit.
  [[nodiscard]] bool charge_response(std::size_t bytes);
  // Runs the handler. Call it once, on the event loop. `done` runs there exactly once, immediately or later.
  void execute(services::Coordinator& coordinator, std::function<void()> done);
  // The parts of execute(), for a caller that yields between the requests of a batch. It calls begin(), and
  // then execute_next() until that has finished.
  void begin(std::function<void()> done);
  [[nodiscard]] bool has_begun() const { return done_ != nullptr; }
  [[nodiscard]] node::TaskProgress execute_next(services::Coordinator& coordinator);
  // Fails the call instead of executing it.
  void reject(wire::ErrorCode::type code, const std::string& message);

  // The next four functions require a complete call. write() encodes the Thrift result struct.
  virtual void write(Protocol* protocol) const = 0;
  [[nodiscard]] virtual std::string response_json() const = 0;
  // Returns the error of a request, or null if it succeeded.
  [[nodiscard]] const wire::Error* error(std::size_t index = 0) const;

  const Method& method;
  services::RequestContext context;
  std::size_t request_bytes = 0;      // estimated memory of the decoded requests
  std::chrono::milliseconds wait{0};  // long-poll time requested by the client
  bool is_admin_action = false;       // the call is a valid request with an operator's name
  // Set for `authenticate`.
  const wire::AuthenticateRequest* credentials = nullptr;
  services::PollRequest* poll = nullptr;  // set for poll requests; reading thread only
  CallId id;                              // originating connection

 protected:
  // Passes one request to its handler, which leads to exactly one complete() call, immediately or later.
  virtual void dispatch(services::Coordinator& coordinator, std::size_t index) = 0;
  // Describes a request for the audit log. The request must not have been dispatched.
  [[nodiscard]] virtual AuditEntry describe(std::size_t index) const = 0;
  // Returns the error message if the request is forbidden. Requires the leader and an authenticated caller.
  [[nodiscard]] virtual std::optional<std::string> authorize(services::Coordinator& coordinator,
                                                             std::size_t index) = 0;
  // Adds the details of a successful response to the audit entry of an admin action.
  virtual void describe_response(AuditEntry& entry) const = 0;
  void complete(const services::Coordinator& coordinator, std::size_t index, const services::Error* failure);
  void reject(std::size_t index, wire::ErrorCode::type code, const std::string& message);
  // Charges a response to the budget. If it does not fit, completes the request with an error and returns
  // false.
  [[nodiscard]] bool admit_response(const services::Coordinator& coordinator, std::size_t index,
                                    std::size_t bytes);
  // Saves the limit behind the verdict `overloaded` that a request has just received, for its message.
  void explain_overload(const services::Coordinator& coordinator, std::size_t index);
  // Saves the error of the branch that has refused the commit, if there is one. Returns as admit_response() does.
  [[nodiscard]] bool explain_refusal(const services::Coordinator& coordinator, std::size_t index,
                                     const txn::Xid& xid);
  // Builds the response of a call that reports errors as verdicts.
  [[nodiscard]] wire::TransactionResponse verdict(std::size_t index, const txn::Response& result) const;

  const std::size_t requests_;
  std::size_t pending_ = requests_;

 private:
  [[nodiscard]] bool try_charge(std::size_t bytes, services::CallBudget::Share share);
  [[nodiscard]] services::PrincipalUsage* usage() const {
    return context.caller ? context.caller->usage.get() : nullptr;
  }
  void record_admin_action();
  void skip_rejected_requests();

  std::shared_ptr<AuditLog> audit_;          // null for anonymous calls that are not admin actions
  std::unique_ptr<AuditEntry> admin_entry_;  // set until the admin action is recorded
  std::shared_ptr<services::CallBudget> budget_;
  std::size_t charged_bytes_ = 0;
  std::map<std::size_t, wire::Error> errors_;
  std::map<std::size_t, std::string> overloads_;
  std::map<std::size_t, std::shared_ptr<const txn::Refusal>> refusals_;
  std::size_t next_request_ = 0;
  std::function<void()> done_;
};

// Factory for the calls of one method. A call created from an invalid request is already complete.
struct Entry {
  const Method& method;
  // Throws TException on malformed input. If set_caller() is going to reject the caller, `is_denied` skips
  // the requests without decoding them.
  std::shared_ptr<Call> (*from_thrift)(Protocol& from, std::size_t message_bytes, bool is_denied);
  std::shared_ptr<Call> (*from_json)(const json::Text& body, const Parameters& parameters);
};
// Returns the entries of all IDL methods, by name.
[[nodiscard]] const std::unordered_map<std::string_view, Entry>& all_calls();

// Adapter that provides the read() required by net::MessageReader.
struct CallDecoder {
  const Entry& entry;
  std::size_t message_bytes;
  bool is_denied = false;
  std::shared_ptr<Call> call{};
  void read(Protocol* from) { call = entry.from_thrift(*from, message_bytes, is_denied); }
};

}  // namespace vow::api
