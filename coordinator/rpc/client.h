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

#include "coordinator/base/result.h"
#include "coordinator/rpc/caller.h"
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

  using Answers = std::vector<wire::Answer>;

  // For poll(), the timeout should be longer than the time for which the poll itself waits.
  CallResult<wire::Done> ping(const wire::Nothing& request, CallTimeout timeout);
  CallResult<wire::SessionOpened> open_session(const wire::OpenSession& request, CallTimeout timeout);
  CallResult<wire::Done> close_session(const wire::CloseSession& request, CallTimeout timeout);
  CallResult<wire::Polled> poll(const wire::Poll& request, CallTimeout timeout);
  CallResult<wire::Done> report(const wire::Reports& request, CallTimeout timeout);
  CallResult<wire::Deadlocks> find_deadlocks(const wire::Waits& request, CallTimeout timeout);
  CallResult<wire::Sagas> running_sagas(const wire::Sagas& request, CallTimeout timeout);
  CallResult<wire::SagaStands> add_step(const wire::AddStep& request, CallTimeout timeout);
  CallResult<wire::SagaStands> end_saga(const wire::EndSaga& request, CallTimeout timeout);
  CallResult<wire::SagaStands> await_saga(const wire::AwaitSaga& request, CallTimeout timeout);
  CallResult<wire::Lease> open_lease(const wire::OpenLease& request, CallTimeout timeout);
  CallResult<wire::Lease> renew_lease(const wire::OfLease& request, CallTimeout timeout);
  CallResult<wire::Done> close_lease(const wire::OfLease& request, CallTimeout timeout);
  CallResult<wire::LockAnswer> acquire_lock(const wire::AcquireLock& request, CallTimeout timeout);
  CallResult<wire::Done> release_lock(const wire::ReleaseLock& request, CallTimeout timeout);
  CallResult<wire::Done> revoke_lock(const wire::RevokeLock& request, CallTimeout timeout);
  CallResult<wire::Begun> begin_transaction(const wire::Begin& request, CallTimeout timeout);
  CallResult<wire::Answer> enlist(const wire::Enlistment& request, CallTimeout timeout);
  CallResult<wire::Answer> vote(const wire::Vote& request, CallTimeout timeout);
  CallResult<wire::Answer> commit(const wire::Commit& request, CallTimeout timeout);
  CallResult<wire::Answer> rollback(const wire::Rollback& request, CallTimeout timeout);
  CallResult<wire::Answer> outcome(const wire::Question& request, CallTimeout timeout);
  CallResult<Answers> enlistments(const std::vector<wire::Enlistment>& request, CallTimeout timeout);
  CallResult<Answers> votes(const std::vector<wire::Vote>& request, CallTimeout timeout);
  CallResult<Answers> commits(const std::vector<wire::Commit>& request, CallTimeout timeout);
  CallResult<Answers> rollbacks(const std::vector<wire::Rollback>& request, CallTimeout timeout);
  CallResult<Answers> outcomes(const std::vector<wire::Question>& request, CallTimeout timeout);

  void ping(const wire::Nothing& request, CallTimeout timeout, Done<wire::Done> done);
  void open_session(const wire::OpenSession& request, CallTimeout timeout, Done<wire::SessionOpened> done);
  void close_session(const wire::CloseSession& request, CallTimeout timeout, Done<wire::Done> done);
  void poll(const wire::Poll& request, CallTimeout timeout, Done<wire::Polled> done);
  void report(const wire::Reports& request, CallTimeout timeout, Done<wire::Done> done);
  void find_deadlocks(const wire::Waits& request, CallTimeout timeout, Done<wire::Deadlocks> done);
  void running_sagas(const wire::Sagas& request, CallTimeout timeout, Done<wire::Sagas> done);
  void add_step(const wire::AddStep& request, CallTimeout timeout, Done<wire::SagaStands> done);
  void end_saga(const wire::EndSaga& request, CallTimeout timeout, Done<wire::SagaStands> done);
  void await_saga(const wire::AwaitSaga& request, CallTimeout timeout, Done<wire::SagaStands> done);
  void open_lease(const wire::OpenLease& request, CallTimeout timeout, Done<wire::Lease> done);
  void renew_lease(const wire::OfLease& request, CallTimeout timeout, Done<wire::Lease> done);
  void close_lease(const wire::OfLease& request, CallTimeout timeout, Done<wire::Done> done);
  void acquire_lock(const wire::AcquireLock& request, CallTimeout timeout, Done<wire::LockAnswer> done);
  void release_lock(const wire::ReleaseLock& request, CallTimeout timeout, Done<wire::Done> done);
  void revoke_lock(const wire::RevokeLock& request, CallTimeout timeout, Done<wire::Done> done);
  void begin_transaction(const wire::Begin& request, CallTimeout timeout, Done<wire::Begun> done);
  void enlist(const wire::Enlistment& request, CallTimeout timeout, Done<wire::Answer> done);
  void vote(const wire::Vote& request, CallTimeout timeout, Done<wire::Answer> done);
  void commit(const wire::Commit& request, CallTimeout timeout, Done<wire::Answer> done);
  void rollback(const wire::Rollback& request, CallTimeout timeout, Done<wire::Answer> done);
  void outcome(const wire::Question& request, CallTimeout timeout, Done<wire::Answer> done);
  void enlistments(const std::vector<wire::Enlistment>& request, CallTimeout timeout, Done<Answers> done);
  void votes(const std::vector<wire::Vote>& request, CallTimeout timeout, Done<Answers> done);
  void commits(const std::vector<wire::Commit>& request, CallTimeout timeout, Done<Answers> done);
  void rollbacks(const std::vector<wire::Rollback>& request, CallTimeout timeout, Done<Answers> done);
  void outcomes(const std::vector<wire::Question>& request, CallTimeout timeout, Done<Answers> done);

 private:
  Caller& caller_;
};

}  // namespace vow::rpc
