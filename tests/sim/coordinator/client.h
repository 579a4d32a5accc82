// A process that uses the coordinator as the SDK does: it keeps a session, tracks the leader and its clock,
// and sends requests. Responses are passed to the checker at the node, whether or not they reach the client.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/service/types/interfaces.h"
#include "tests/sim/cluster.h"
#include "tests/sim/coordinator/outcome_checker.h"
#include "tests/sim/coordinator/process.h"

namespace vow::services {
class NodeCoordinator;
}

namespace vow::sim::coordinator {

class Client : public Process {
 public:
  struct Surroundings {
    World& world;
    Wire& wire;
    Cluster& cluster;
    OutcomeChecker& checker;
  };
  struct Habits {
    Time patience = 0;  // for a response
    Time retry = 0;
    std::uint32_t poll_wait_ms = 0;
  };

  Client(const Surroundings& around, NodeId id, std::string name, const Habits& habits, Random random)
      : Process(around.world, around.wire, id, std::move(name), random),
        cluster_(around.cluster),
        checker_(around.checker),
        habits_(habits) {}

 protected:
  using Answered = std::function<void(const std::optional<txn::Answer>&)>;
  template <class T>
  using Request = std::function<void(services::NodeCoordinator&, std::function<void(T)>)>;

  template <class T>
  void ask(NodeId to, Time patience, Request<T> request, std::function<void(std::optional<T>)> done);
  void vote(const txn::Vote& vote, Answered done);
  void enlist(const txn::Enlistment& enlistment, Answered done);
  void commit(const services::Commit& commit, Time patience, Answered done);
  void roll_back(const txn::Xid& xid, std::uint32_t wait_ms, Answered done);
  void ask_outcome(NodeId at, const txn::Xid& xid, const std::optional<txn::Preparation>& of,
                   txn::Asker asker, Answered done);
  void begin_transaction(std::uint32_t timeout_s, std::function<void(std::optional<txn::Xid>)> done);
  void report(const std::vector<services::Report>& reports);
  // Receives the status of a dynamic saga, or nullopt if the request failed.
  using SagaHeard = std::function<void(const std::optional<services::SagaStands>&)>;
  void add_step(const sagas::AddStep& step, SagaHeard done);
  void end_saga(const sagas::SagaId& saga, const std::optional<std::string>& undo, SagaHeard done);

  // Maintains a session with the current leader and polls it for commands.
  void keep_session(std::vector<services::Served> serves);
  [[nodiscard]] const std::optional<services::SessionOpened>& session() const { return session_; }
  // Returns an estimate of the leader's term clock, or 0 if it is unknown.
  [[nodiscard]] std::uint64_t leader_clock_ms() const;
  // Returns the presumed leader.
  [[nodiscard]] NodeId contact();
  // Returns the presumed leader, or occasionally a random node.
  [[nodiscard]] NodeId somebody() { return random_.chance(0.03) ? any_node() : contact(); }
  [[nodiscard]] NodeId any_node();
  // Forgets the presumed leader, so that the next request goes to a random node.
  void look_elsewhere() { contact_ = NodeId(); }
  void turn_to(NodeId leader) { contact_ = leader; }

  virtual void commanded(const services::Command& /*command*/) {}
  // Returns the id by which the leader tracks whether this process is alive.
  [[nodiscard]] std::uint64_t owner() const { return owner_; }
  void crashed() override;

  Cluster& cluster_;
  OutcomeChecker& checker_;
  const Habits habits_;

 private:
  // A response with the responding node's view of the leadership.
  template <class T>
  struct Reply {
    T value;
    NodeId leader;
    bool leads = false;
  };

  void ask_about(NodeId to, Time patience, Request<txn::Answer> request, Answered done);
  void open_session();
  void poll();
  void polled(const std::optional<Result<services::Polled, services::Problem>>& polled);
  void learn_clock(std::uint64_t clock_ms);

  // A finished saga is reported with an empty state.
  using SagaRequest = std::function<void(services::NodeCoordinator&, services::SagaStandsDone)>;
  void ask_about_saga(const SagaRequest& request, SagaHeard done);

  std::uint64_t owner_ = 0;
  std::vector<services::Served> serves_;
  std::optional<services::SessionOpened> session_;
  std::uint64_t clock_ms_ = 0;
  std::uint64_t clock_at_ms_ = 0;
  NodeId contact_;
};

// Returns the database row that a command refers to. All attempts at a saga step share one row.
[[nodiscard]] BranchKey key_of(const services::Command& command);

}  // namespace vow::sim::coordinator
