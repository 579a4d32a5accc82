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
  struct Environment {
    World& world;
    Wire& wire;
    Cluster& cluster;
    OutcomeChecker& checker;
  };
  struct Timeouts {
    Time request = 0;  // for a response
    Time backoff = 0;
    std::uint32_t poll_wait_ms = 0;
  };

  Client(const Environment& env, NodeId id, std::string name, const Timeouts& timeouts, Random random)
      : Process(env.world, env.wire, id, std::move(name), random),
        cluster_(env.cluster),
        checker_(env.checker),
        timeouts_(timeouts) {}

  // Makes the process replace its session after some failed polls, and close each old session through the new one.
  void replace_sessions() { replaces_sessions_ = true; }

 protected:
  using ResponseHandler = std::function<void(const std::optional<txn::Response>&)>;
  template <class T>
  using Request = std::function<void(services::NodeCoordinator&, std::function<void(T)>)>;

  template <class T>
  void send_request(NodeId to, Time timeout, Request<T> request, std::function<void(std::optional<T>)> done);
  void vote(const txn::Vote& vote, ResponseHandler done);
  void enlist(const txn::Enlistment& enlistment, ResponseHandler done);
  void commit(const services::CommitRequest& commit, Time timeout, ResponseHandler done);
  void roll_back(const txn::Xid& xid, std::uint32_t wait_ms, ResponseHandler done);
  void query_outcome(NodeId node, const txn::Xid& xid, const std::optional<txn::Preparation>& preparation,
                     txn::CallerRole asker, ResponseHandler done);
  void begin_transaction(std::uint32_t timeout_s, std::function<void(std::optional<txn::Xid>)> done);
  void report(const std::vector<services::Report>& reports);

  // Returns the context of a call that may wait. Occasionally it is cancelled, as on an overloaded node.
  [[nodiscard]] const services::RequestContext* wait_context();

  // Maintains a session with the current leader and polls it for commands.
  void keep_session(std::vector<services::ServedResource> resources,
                    std::optional<std::uint64_t> participant_id = std::nullopt, std::string application = {});
  void keep_agent_session(const std::string& resource);
  [[nodiscard]] const std::optional<services::OpenSessionResponse>& session() const { return session_; }
  // Returns an estimate of the leader's term clock, or 0 if it is unknown.
  [[nodiscard]] std::uint64_t leader_clock_ms() const;
  // Returns the presumed leader.
  [[nodiscard]] NodeId presumed_leader();
  // Returns the presumed leader, or occasionally a random node.
  [[nodiscard]] NodeId pick_target() { return random_.chance(0.03) ? any_node() : presumed_leader(); }
  [[nodiscard]] NodeId any_node();
  // Forgets the presumed leader, so that the next request goes to a random node.
  void forget_leader() { leader_ = NodeId(); }
  void set_leader(NodeId leader) { leader_ = leader; }

  virtual void on_command(const services::Command& /*command*/) {}
  void on_crash() override;

  Cluster& cluster_;
  OutcomeChecker& checker_;
  const Timeouts timeouts_;

 private:
  // A response with the responding node's view of the leadership.
  template <class T>
  struct Reply {
    T value;
    NodeId leader;
    bool is_leader = false;
  };

  void send_txn_request(NodeId to, Time timeout, Request<txn::Response> request, ResponseHandler done);
  void open_session();
  void close_replaced_session(NodeId leader);
  void poll();
  void handle_poll(const std::optional<Result<services::PollResponse, services::Error>>& result);
  void update_clock(std::uint64_t clock_ms);

  services::OpenSessionRequest session_request_;
  std::optional<services::OpenSessionResponse> session_;
  bool replaces_sessions_ = false;
  txn::SessionNumber replaced_session_;  // still to be closed, or 0
  std::uint64_t clock_ms_ = 0;
  std::uint64_t clock_at_ms_ = 0;
  NodeId leader_;
};

// Returns the database row that a command refers to. All attempts at a saga step share one row.
[[nodiscard]] BranchKey key_of(const services::Command& command);

}  // namespace vow::sim::coordinator
