#include "coordinator/common/rpc/client.h"

#include <optional>

#include <fmt/format.h>

#include "thrift/gen/client/Coordinator.h"

namespace vow::rpc {
namespace {

Failure<CallError> garbled(std::string what) {
  return {{CallFailure{CallFailure::Kind::garbled, std::move(what)}}};
}

template <class Arguments, class Request>
CallFrame& frame_of(std::string_view name, const Request& request) {
  Arguments arguments;
  arguments.request = &request;
  return CallFrame::encode(name, arguments);
}

template <class Results, class Answer>
CallResult<Answer> read(const CallOutcome& outcome) {
  if (outcome.failure != nullptr) return Failure{CallError{*outcome.failure}};
  Answer answer;
  Results results;
  results.success = &answer;
  if (std::string why = outcome.answer->read(results); !why.empty())
    return garbled("cannot decode the response: " + why);
  if (results.__isset.success) return answer;
  if constexpr (requires { results.problem; })
    if (results.__isset.problem) return Failure{CallError{std::move(results.problem)}};
  return garbled("the response has neither a result nor an error");
}

template <class Results, class Answer>
void start(Caller& caller, CallFrame& frame, CallTimeout timeout, Done<Answer> done) {
  caller.call(frame, timeout,
              [done = std::move(done)](const CallOutcome& outcome) { done(read<Results, Answer>(outcome)); });
}

template <class Results, class Answer>
CallResult<Answer> wait(Caller& caller, CallFrame& frame, CallTimeout timeout) {
  std::optional<CallResult<Answer>> result;
  caller.call_and_wait(frame, timeout, [&result](const CallOutcome& outcome) {
    result.emplace(read<Results, Answer>(outcome));
  });
  return std::move(*result);
}

}  // namespace

std::string CallError::text() const {
  if (const CallFailure* failed = failure()) return fmt::format("{}: {}", name(failed->kind), failed->what);
  return problem()->why;
}

// Defines the synchronous and asynchronous stubs of a method.
#define VOW_DEFINE(name, Request, Response)                                                        \
  CallResult<Response> Client::name(const Request& request, CallTimeout timeout) {                 \
    CallFrame& frame = frame_of<wire::Coordinator_##name##_pargs>(#name, request);               \
    return wait<wire::Coordinator_##name##_presult, Response>(caller_, frame, timeout);            \
  }                                                                                              \
  void Client::name(const Request& request, CallTimeout timeout, Done<Response> done) {            \
    CallFrame& frame = frame_of<wire::Coordinator_##name##_pargs>(#name, request);               \
    start<wire::Coordinator_##name##_presult, Response>(caller_, frame, timeout, std::move(done)); \
  }
VOW_CALLS(VOW_DEFINE)

}  // namespace vow::rpc
