// The coordinator of one node. Clients, operators and participants talk to it, over whatever protocol.
//
// It runs on the node's loop and is used on that thread only. Calls answer at once unless they take a `done`.
// That is called exactly once, on the loop, at once or later: with the answer, or when leadership is lost.
//
//   leader     answers everything
//   follower   answers what is final for transactions of earlier terms, and looks; everything else is
//              `ask_leader`
//
// Threads elsewhere reach it through a Loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/node/node.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

class Coordinator {
 public:
  virtual ~Coordinator() = default;

  // --- sessions
  [[nodiscard]] virtual Result<SessionOpened, Problem> open_session(const OpenSession& request) = 0;
  virtual void close_session(txn::SessionNumber session) = 0;
  // The connection over which the session polled last has closed.
  virtual void cut_off(txn::SessionNumber session, std::uint64_t over) = 0;
  // Long poll. A session has one at a time: a second poll ends the first one without commands.
  virtual void poll(const Poll& poll, PollDone done) = 0;
  // What happened to commands that were polled. A report is also a sign of life.
  virtual void report(txn::SessionNumber session, const Report& report) = 0;
  // Which of these transactions must give way (txn/deadlock_detector.h).
  [[nodiscard]] virtual Result<wire::Deadlocks, Problem> find_deadlocks(txn::SessionNumber session,
                                                                        std::vector<wire::Wait> waits) = 0;

  [[nodiscard]] virtual Result<wire::Sagas, Problem> running(const wire::Sagas& among) const = 0;

  // --- sagas whose steps a program adds as it goes
  // Answers when the step is done or the saga has turned back, or after `wait_ms`.
  virtual void add_step(sagas::AddStep step, std::uint32_t wait_ms, SagaStandsDone done) = 0;
  // No step will follow. `undo`: why the saga is to be undone; none: it is complete.
  virtual void end_saga(const sagas::SagaId& saga, std::optional<std::string> undo, SagaStandsDone done) = 0;
  // Answers when the saga, of whichever kind, has ended, or after `wait_ms`.
  virtual void await_saga(const sagas::SagaId& saga, std::uint32_t wait_ms, SagaStandsDone done) = 0;

  // --- named locks, as the interface file describes them
  virtual void open_lease(const wire::OpenLease& request, Done<wire::Lease> done) = 0;
  virtual void renew_lease(const wire::OfLease& request, Done<wire::Lease> done) = 0;
  virtual void close_lease(const wire::OfLease& request, Done<wire::Done> done) = 0;
  virtual void acquire_lock(const wire::AcquireLock& request, Done<wire::LockAnswer> done) = 0;
  virtual void release_lock(const wire::ReleaseLock& request, Done<wire::Done> done) = 0;
  virtual void revoke_lock(const wire::RevokeLock& request, Done<wire::Done> done) = 0;
  [[nodiscard]] virtual std::vector<wire::LockShown> list_locks(const wire::ListLocks& request) const = 0;

  // --- transactions
  [[nodiscard]] virtual Result<Begun, Problem> begin(std::uint32_t timeout_s) = 0;
  [[nodiscard]] virtual txn::Answer enlist(const txn::Enlistment& enlistment) = 0;
  [[nodiscard]] virtual txn::Answer vote(const txn::Vote& vote) = 0;
  virtual void commit(Commit commit, AnswerDone done) = 0;
  // Marks the transaction as rolled back at once. With `wait_finished_ms`, answers when every branch has
  // undone its work.
  virtual void rollback(Rollback rollback, AnswerDone done) = 0;
  [[nodiscard]] virtual txn::Answer outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& of,
                                            txn::Asker asker) = 0;

  // --- looking. Lists and what they show are of this node, at this moment; is_leading() says whether it
  // leads.
  [[nodiscard]] virtual std::vector<TransactionShown> list(const TransactionFilter& filter) const = 0;
  [[nodiscard]] virtual std::optional<TransactionShown> show(const txn::Xid& xid) const = 0;
  [[nodiscard]] virtual std::vector<SagaShown> sagas(const SagaFilter& filter) const = 0;
  [[nodiscard]] virtual std::optional<SagaShown> show(const sagas::SagaId& saga) const = 0;
  // What has ended, as this node has it on its disk.
  virtual void search(const wire::SearchHistory& about, HistoryDone done) = 0;
  [[nodiscard]] virtual std::vector<SessionShown> sessions() const = 0;
  [[nodiscard]] virtual std::vector<ResourceShown> resources() const = 0;
  [[nodiscard]] virtual const node::Node& node() const = 0;
  // The node leads and has applied an entry of its own term, so it can answer.
  [[nodiscard]] virtual bool is_leading() const = 0;
  // The leader's addresses; empty if no leader is known.
  [[nodiscard]] virtual MemberAddresses leader() const = 0;
  [[nodiscard]] virtual std::map<NodeId, MemberAddresses> members() const = 0;

  virtual void status(const wire::AwaitStatus& request, Done<wire::Status> done) = 0;
  [[nodiscard]] virtual wire::Samples samples(const wire::ListSamples& request) const = 0;
  [[nodiscard]] virtual std::vector<Metric> metrics() const = 0;
  // What /readyz shows: the node is ready when all are ok.
  [[nodiscard]] virtual std::vector<Check> checks() const = 0;

  // --- operators
  // Retries the failing branches of a transaction now.
  [[nodiscard]] virtual Result<void, Problem> retry(const txn::Xid& xid) = 0;
  // Ends one branch that cannot finish, by a replicated record.
  using ForceDone = std::function<void(Result<void, Problem>)>;
  virtual void force(const txn::Xid& xid, txn::BranchName branch, bool committed, OperatorWord word,
                     ForceDone done) = 0;
  // Attempts now what a saga waits to attempt again.
  [[nodiscard]] virtual Result<void, Problem> retry(const sagas::SagaId& saga) = 0;
  // `step`: its name, if the act needs one. Answered once the act is on record.
  virtual void act(const sagas::SagaId& saga, sagas::Act act, const std::string& step, ForceDone done) = 0;
  // Members. Answered once the change has taken effect.
  virtual void add_member(NodeId node, MemberAddresses addresses, ForceDone done) = 0;  // as a learner
  virtual void promote_member(NodeId node, ForceDone done) = 0;
  virtual void remove_member(NodeId node, ForceDone done) = 0;
  [[nodiscard]] virtual Result<void, Problem> transfer_leadership(NodeId to) = 0;
};

// How threads other than the loop's reach the coordinator.
class Loop {
 public:
  virtual ~Loop() = default;
  // Runs `task` on the loop soon, in the order of the calls. False if too many tasks wait already, or the
  // loop has ended. Then the task never runs.
  [[nodiscard]] virtual bool post(std::function<void(Coordinator&)> task) = 0;
  // `hook` runs on the loop at the end of each of its turns. That is the moment to send the collected
  // responses. To be called before the loop starts.
  virtual void at_turn_end(std::function<void()> hook) = 0;
};

}  // namespace vow::services
