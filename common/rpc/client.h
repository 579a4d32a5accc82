// Typed synchronous and asynchronous stubs for thrift/client.thrift.
//
//    net::EventLoop loop;
//    rpc::Channel channel(loop, {.host = "127.0.0.1", .port = 7400});
//    rpc::Client client(channel);
//    if (const auto response = client.outcome(request, 1s)) use(response->verdict);
#pragma once

#include <functional>
#include <string>
#include <variant>

#include "common/base/result.h"
#include "common/rpc/caller.h"
#include "thrift/gen/client/calls.h"
#include "thrift/gen/client/client_types.h"

namespace vow::rpc {

// A transport failure, or an error returned by the coordinator.
struct CallError {
  std::variant<CallFailure, wire::Error> cause;

  [[nodiscard]] const CallFailure* failure() const { return std::get_if<CallFailure>(&cause); }
  [[nodiscard]] const wire::Error* server_error() const { return std::get_if<wire::Error>(&cause); }
  // Returns a human-readable description.
  [[nodiscard]] std::string message() const;
};

template <class T>
using CallResult = Result<T, CallError>;
template <class T>
using Done = std::function<void(CallResult<T>)>;

class Client {
 public:
  // `caller` must outlive the client.
  explicit Client(Caller& caller) : caller_(caller) {}

  // For poll(), `timeout` should exceed the wait time in the request.
#define VOW_DECLARE(name, Request, Response)                              \
  CallResult<Response> name(const Request& request, CallTimeout timeout); \
  void name(const Request& request, CallTimeout timeout, Done<Response> done);
  VOW_CALLS(VOW_DECLARE)
#undef VOW_DECLARE

 private:
  Caller& caller_;
};

}  // namespace vow::rpc
