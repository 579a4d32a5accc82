// The coordinator of a node: the replicated state, and a Leader while the node leads.
//
//            leads, and an entry of its own term is applied
//   follower ────────────────────────────────────────────────▶ leading
//            ◀────────────────────────────────────────────────
//            another term, or it leads no longer
//
// Its owner is the loop or the simulator. It calls wake() before it passes events to the node, tick() when
// time has passed, and turn() when it has passed on all events.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "coordinator/service/context/replica.h"
#include "coordinator/service/coordinator.h"
#include "coordinator/service/leader/leader.h"
#include "coordinator/service/types/recent_sagas.h"

namespace vow::services {

class Monitor;

struct CoordinatorOptions {
  LeaderOptions leader;
  MemberAddresses own_addresses;
  std::size_t history_max = 100'000;
};

class NodeCoordinator final : public Coordinator {
 public:
  NodeCoordinator(const CoordinatorOptions& options, Replica& replica, Random random);
  ~NodeCoordinator() override;
  // Sets the node that carries the replica. To be called before anything else.
  void attach(node::Node& node) { node_ = &node; }

  // To be called before the loop starts.
  void set_own_addresses(const MemberAddresses& own) { options_.own_addresses = own; }
  void set_step_caller(StepCaller& caller) { options_.leader.step_caller = &caller; }
  void set_history(History& history) { options_.leader.history = &history; }
  // `warn` is called on the loop with sentences for the log that people should read.
  void on_warning(std::function<void(const std::string&)> warn) { warn_ = std::move(warn); }

  void wake(txn::Moment now);
  void tick();
  // Lets the node take turns until there is nothing to do but wait. True if it should be called again soon,
  // even if nothing happens.
  bool turn();
  // Called when the disk begins to hang or is full, and when it works again.
  void on_disk_changed(std::function<void(const Check&)> told) { disk_changed_ = std::move(told); }
  // A peer says where it can be reached.
  void described(NodeId node, const MemberAddresses& addresses);
  // The node is about to shut down: it begins nothing new, and another node should lead. True while something
  // is left to do: the node still leads although another could, or somebody waits for an answer.
  bool drain();

  Result<SessionOpened, Problem> open_session(const OpenSession& request) override;
  void close_session(txn::SessionNumber session) override;
  void cut_off(txn::SessionNumber session, std::uint64_t over) override;
  void poll(const Poll& poll, PollDone done) override;
  void report(txn::SessionNumber session, const Report& report) override;
  Result<wire::Deadlocks, Problem> find_deadlocks(txn::SessionNumber session,
                                                  std::vector<wire::Wait> waits) override;
  Result<wire::Sagas, Problem> running(const wire::Sagas& among) const override;
  void add_step(sagas::AddStep step, std::uint32_t wait_ms, SagaStandsDone done) override;
  void end_saga(const sagas::SagaId& saga, std::optional<std::string> undo, SagaStandsDone done) override;
  void await_saga(const sagas::SagaId& saga, std::uint32_t wait_ms, SagaStandsDone done) override;
  void open_lease(const wire::OpenLease& request, Done<wire::Lease> done) override;
  void renew_lease(const wire::OfLease& request, Done<wire::Lease> done) override;
  void close_lease(const wire::OfLease& request, Done<wire::Done> done) override;
  void acquire_lock(const wire::AcquireLock& request, Done<wire::LockAnswer> done) override;
  void release_lock(const wire::ReleaseLock& request, Done<wire::Done> done) override;
  void revoke_lock(const wire::RevokeLock& request, Done<wire::Done> done) override;
  std::vector<wire::LockShown> list_locks(const wire::ListLocks& request) const override;
  Result<Begun, Problem> begin(std::uint32_t timeout_s) override;
  txn::Answer enlist(const txn::Enlistment& enlistment) override;
  txn::Answer vote(const txn::Vote& vote) override;
  void commit(Commit commit, AnswerDone done) override;
  void rollback(Rollback rollback, AnswerDone done) override;
  txn::Answer outcome(const txn::Xid& xid, const std::optional<txn::Preparation>& of,
                      txn::Asker asker) override;

  std::vector<TransactionShown> list(const TransactionFilter& filter) const override;
  std::optional<TransactionShown> show(const txn::Xid& xid) const override;
  std::vector<SagaShown> sagas(const SagaFilter& filter) const override;
  std::optional<SagaShown> show(const sagas::SagaId& saga) const override;
  void search(const wire::SearchHistory& about, HistoryDone done) override {
    options_.leader.history->search(about, std::move(done));
  }
  std::vector<SessionShown> sessions() const override;
  std::vector<ResourceShown> resources() const override;
  const node::Node& node() const override { return *node_; }
  bool is_leading() const override { return leading_ != nullptr; }
  MemberAddresses leader() const override;
  std::map<NodeId, MemberAddresses> members() const override { return replica_.machine().members(); }
  void status(const wire::AwaitStatus& request, Done<wire::Status> done) override;
  wire::Samples samples(const wire::ListSamples& request) const override;
  std::vector<Metric> metrics() const override;
  std::vector<Check> checks() const override;

  Result<void, Problem> retry(const txn::Xid& xid) override;
  void force(const txn::Xid& xid, txn::BranchName branch, bool committed, OperatorWord word,
             ForceDone done) override;
  Result<void, Problem> retry(const sagas::SagaId& saga) override;
  void act(const sagas::SagaId& saga, sagas::Act act, const std::string& step, ForceDone done) override;
  void add_member(NodeId node, MemberAddresses addresses, ForceDone done) override;
  void promote_member(NodeId node, ForceDone done) override;
  void remove_member(NodeId node, ForceDone done) override;
  Result<void, Problem> transfer_leadership(NodeId to) override;

  [[nodiscard]] const Leader* leading() const { return leading_.get(); }
  [[nodiscard]] const machine::Machine& machine() const { return replica_.machine(); }
  void check_invariants() const;

 private:
  [[nodiscard]] Check check_clock() const;
  void add_metrics_of_leader(std::vector<Metric>& all) const;
  void follow_leadership();
  // True once the clock of a new term can begin.
  [[nodiscard]] bool has_true_time(Term term);
  void give_way();
  void propose(Payload command);
  void keep_time();
  void look_at_disk();
  [[nodiscard]] Check check_disk() const;
  // Hands over to the voter that has replicated the most. False if there is none.
  bool hand_over();
  // What a node that does not lead can answer.
  [[nodiscard]] txn::Answer answer_as_follower(const txn::Xid& xid,
                                               const std::optional<txn::Preparation>& of) const;
  [[nodiscard]] Problem not_leading() const;
  // Answers if the saga does not run, or this node does not lead. False: the leader's part is to be asked. `step`: which one the
  // question is about.
  [[nodiscard]] bool answer_at_once(const sagas::SagaId& saga, const SagaStandsDone& done,
                                    std::optional<std::size_t> step = {});
  // Has the record replicated, and then calls `then` with its effect and `done`. If that fails, it tells `done` itself.
  template <class Answer, class Then>
  void record(locks::Record record, Done<Answer> done, Then then);
  // For the commit of a transaction that has locks.
  [[nodiscard]] AnswerDone once_confirmed(AnswerDone done);
  void answer_acquire(const locks::Acquire& acquire, const locks::Effect& effect, std::uint32_t wait_ms,
                      Done<wire::LockAnswer> done);
  // `node` is the member that is added, promoted or removed.
  void change_members(const raft::Membership& wanted, NodeId node, ForceDone done);

  CoordinatorOptions options_;
  Replica& replica_;
  node::Node* node_ = nullptr;
  Random random_;
  txn::Moment now_;
  RecentTransactions recent_;
  RecentSagas recent_sagas_;
  std::unique_ptr<Leader> leading_;
  const std::unique_ptr<Monitor> monitor_;
  std::uint64_t leaderships_ = 0;  // how many there have been
  std::uint64_t handed_over_at_ms_ = 0;
  std::uint64_t followed_at_ms_ = 0;  // when this node was last seen not to lead
  Term time_set_in_;                  // the term in which this node, as leader, sets back the log's time
  // Leases and requests for locks whose records are not applied yet. They count against the limits too.
  struct {
    std::size_t leases = 0;
    std::size_t requests = 0;
    std::map<locks::LeaseId, std::size_t> requests_of;
  } proposed_;
  LimitWatch limit_watch_;
  std::function<void(const std::string&)> warn_ = [](const std::string&) {};
  bool draining_ = false;
  std::function<void(const Check&)> disk_changed_ = [](const Check&) {};
  bool disk_works_ = true;
  std::uint64_t disk_worked_at_ms_ = 0;  // no write has waited since before this moment
};

}  // namespace vow::services
