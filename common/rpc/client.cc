#include "common/rpc/client.h"

#include <optional>

#include <fmt/format.h>

#include "thrift/gen/client/Coordinator.h"

namespace vow::rpc {
namespace {

Failure<CallError> malformed_response(std::string message) {
  return {{CallFailure{CallFailure::Kind::malformed, std::move(message)}}};
}

template <class Arguments, class Request>
CallFrame& encode_call(std::string_view name, const Request& request) {
  Arguments arguments;
  arguments.request = &request;
  return CallFrame::encode(name, arguments);
}

template <class Results, class Response>
CallResult<Response> read(const CallOutcome& outcome) {
  if (outcome.failure != nullptr) return Failure{CallError{*outcome.failure}};

  Response response;
  Results results;
  results.success = &response;
  if (std::string cause = outcome.response->read(results); !cause.empty()) {
    return malformed_response("cannot decode the response: " + cause);
  }

  if (results.__isset.success) return response;
  if constexpr (requires { results.error; }) {
    if (results.__isset.error) return Failure{CallError{std::move(results.error)}};
  }
  return malformed_response("the response has neither a result nor an error");
}

template <class Results, class Response>
void start(Caller& caller, CallFrame& frame, CallTimeout timeout, Done<Response> done) {
  caller.call(frame, timeout, [done = std::move(done)](const CallOutcome& outcome) {
    done(read<Results, Response>(outcome));
  });
}

template <class Results, class Response>
CallResult<Response> wait(Caller& caller, CallFrame& frame, CallTimeout timeout) {
  std::optional<CallResult<Response>> result;
  caller.call_and_wait(frame, timeout, [&result](const CallOutcome& outcome) {
    result.emplace(read<Results, Response>(outcome));
  });
  return std::move(*result);
}

}  // namespace

std::string CallError::message() const {
  if (const CallFailure* failed = failure()) {
    return fmt::format("{}: {}", name(failed->kind), failed->message);
  }
  return server_error()->message;
}

// Defines the synchronous and asynchronous stubs of a method.
#define VOW_DEFINE(name, Request, Response)                                                        \
  CallResult<Response> Client::name(const Request& request, CallTimeout timeout) {                 \
    CallFrame& frame = encode_call<wire::Coordinator_##name##_pargs>(#name, request);              \
    return wait<wire::Coordinator_##name##_presult, Response>(caller_, frame, timeout);            \
  }                                                                                                \
  void Client::name(const Request& request, CallTimeout timeout, Done<Response> done) {            \
    CallFrame& frame = encode_call<wire::Coordinator_##name##_pargs>(#name, request);              \
    start<wire::Coordinator_##name##_presult, Response>(caller_, frame, timeout, std::move(done)); \
  }
VOW_CALLS(VOW_DEFINE)

}  // namespace vow::rpc
