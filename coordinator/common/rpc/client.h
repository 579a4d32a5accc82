// The calls of thrift/client.thrift, typed: each synchronous, or asynchronous with a `Done`.
//
//   rpc::Reactor reactor;
//   rpc::Channel channel(reactor, {.host = "127.0.0.1", .port = 7400});
//   rpc::Client client(channel);
//   if (const auto answer = client.outcome(question, 1s)) use(answer->verdict);
#pragma once

#include <functional>
#include <string>
#include <variant>
#include <vector>

#include "coordinator/common/base/result.h"
#include "coordinator/common/rpc/caller.h"
#include "thrift/gen/client/calls.h"
#include "thrift/gen/client/client_types.h"

namespace vow::rpc {

// Either there is no answer, or the coordinator has answered with a problem.
struct CallError {
  std::variant<CallFailure, wire::Problem> why;

  [[nodiscard]] const CallFailure* failure() const { return std::get_if<CallFailure>(&why); }
  [[nodiscard]] const wire::Problem* problem() const { return std::get_if<wire::Problem>(&why); }
  // For people.
  [[nodiscard]] std::string text() const;
};

template <class T>
using CallResult = Result<T, CallError>;
template <class T>
using Done = std::function<void(CallResult<T>)>;

class Client {
 public:
  // The caller outlives it.
  explicit Client(Caller& caller) : caller_(caller) {}

  // For poll(), the timeout should be longer than the time for which the poll itself waits.
#define VOW_DECLARE(name, Request, Answer)                              \
  CallResult<Answer> name(const Request& request, CallTimeout timeout); \
  void name(const Request& request, CallTimeout timeout, Done<Answer> done);
  VOW_CALLS(VOW_DECLARE)
#undef VOW_DECLARE

 private:
  Caller& caller_;
};

}  // namespace vow::rpc
