#include "coordinator/rpc/client.h"

#include <optional>
#include <utility>

#include <fmt/format.h>

#include "thrift/gen/client/Coordinator.h"

namespace vow::rpc {

namespace {

CallError error(CallFailure::Kind kind, std::string what) { return {CallFailure{kind, std::move(what)}}; }

// Reads `Presult`, the generated result of a call that returns a T.
template <class Presult, class T>
CallResult<T> read(const CallOutcome& outcome) {
  if (outcome.failure != nullptr) return Failure{CallError{*outcome.failure}};
  Presult result;
  if constexpr (std::is_void_v<T>) {
    if (std::string why = outcome.answer->read(result); !why.empty())
      return Failure{error(CallFailure::Kind::garbled, "the answer cannot be read: " + why)};
    if constexpr (requires { result.problem; })
      if (result.__isset.problem) return Failure{CallError{std::move(result.problem)}};
    return {};
  } else {
    T value{};
    result.success = &value;
    if (std::string why = outcome.answer->read(result); !why.empty())
      return Failure{error(CallFailure::Kind::garbled, "the answer cannot be read: " + why)};
    if (result.__isset.success) return value;
    if constexpr (requires { result.problem; })
      if (result.__isset.problem) return Failure{CallError{std::move(result.problem)}};
    return Failure{error(CallFailure::Kind::garbled, "the answer is neither a result nor a problem")};
  }
}

template <class Presult, class T>
void start(Caller& caller, CallFrame& frame, CallTimeout timeout, Done<T> done) {
  caller.call(frame, timeout,
              [done = std::move(done)](const CallOutcome& outcome) { done(read<Presult, T>(outcome)); });
}

template <class Presult, class T>
CallResult<T> wait(Caller& caller, CallFrame& frame, CallTimeout timeout) {
  std::optional<CallResult<T>> result;
  caller.call_and_wait(frame, timeout,
                       [&result](const CallOutcome& outcome) { result.emplace(read<Presult, T>(outcome)); });
  return std::move(*result);
}

}  // namespace

std::string CallError::text() const {
  if (const CallFailure* failed = failure()) return fmt::format("{}: {}", name(failed->kind), failed->what);
  return problem()->why;
}

// Defines both forms of a call, with the types that Thrift has generated for it.
#define VOW_CLIENT_CALL(name, Request, Answer)                                                               \
  CallResult<Answer> Client::name(const Request& request, CallTimeout timeout) {                             \
    wire::Coordinator_##name##_pargs arguments;                                                              \
    arguments.request = &request;                                                                            \
    return wait<wire::Coordinator_##name##_presult, Answer>(caller_, CallFrame::encode(#name, arguments),    \
                                                            timeout);                                        \
  }                                                                                                          \
  void Client::name(const Request& request, CallTimeout timeout, Done<Answer> done) {                        \
    wire::Coordinator_##name##_pargs arguments;                                                              \
    arguments.request = &request;                                                                            \
    start<wire::Coordinator_##name##_presult, Answer>(caller_, CallFrame::encode(#name, arguments), timeout, \
                                                      std::move(done));                                      \
  }

VOW_CLIENT_CALL(ping, wire::Nothing, wire::Done)
VOW_CLIENT_CALL(open_session, wire::OpenSession, wire::SessionOpened)
VOW_CLIENT_CALL(close_session, wire::CloseSession, wire::Done)
VOW_CLIENT_CALL(poll, wire::Poll, wire::Polled)
VOW_CLIENT_CALL(report, wire::Reports, wire::Done)
VOW_CLIENT_CALL(find_deadlocks, wire::Waits, wire::Deadlocks)
VOW_CLIENT_CALL(running_sagas, wire::Sagas, wire::Sagas)
VOW_CLIENT_CALL(add_step, wire::AddStep, wire::SagaStands)
VOW_CLIENT_CALL(end_saga, wire::EndSaga, wire::SagaStands)
VOW_CLIENT_CALL(await_saga, wire::AwaitSaga, wire::SagaStands)
VOW_CLIENT_CALL(open_lease, wire::OpenLease, wire::Lease)
VOW_CLIENT_CALL(renew_lease, wire::OfLease, wire::Lease)
VOW_CLIENT_CALL(close_lease, wire::OfLease, wire::Done)
VOW_CLIENT_CALL(acquire_lock, wire::AcquireLock, wire::LockAnswer)
VOW_CLIENT_CALL(release_lock, wire::ReleaseLock, wire::Done)
VOW_CLIENT_CALL(revoke_lock, wire::RevokeLock, wire::Done)
VOW_CLIENT_CALL(begin_transaction, wire::Begin, wire::Begun)
VOW_CLIENT_CALL(enlist, wire::Enlistment, wire::Answer)
VOW_CLIENT_CALL(vote, wire::Vote, wire::Answer)
VOW_CLIENT_CALL(commit, wire::Commit, wire::Answer)
VOW_CLIENT_CALL(rollback, wire::Rollback, wire::Answer)
VOW_CLIENT_CALL(outcome, wire::Question, wire::Answer)
VOW_CLIENT_CALL(enlistments, std::vector<wire::Enlistment>, Client::Answers)
VOW_CLIENT_CALL(votes, std::vector<wire::Vote>, Client::Answers)
VOW_CLIENT_CALL(commits, std::vector<wire::Commit>, Client::Answers)
VOW_CLIENT_CALL(rollbacks, std::vector<wire::Rollback>, Client::Answers)
VOW_CLIENT_CALL(outcomes, std::vector<wire::Question>, Client::Answers)

}  // namespace vow::rpc
