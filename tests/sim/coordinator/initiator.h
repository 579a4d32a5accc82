// A process that begins transactions, calls participants, and commits or rolls back. It models both the SDK
// and the mistakes of applications, and may crash at any point.
//
//    begin ──▶ calling ──all replied──▶ committing ──committed, rolled back, nothing to commit──▶ finished
//                 │                          │ sometimes, after a response that is not final
//                 └──a call failed──▶ rolling back
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "tests/sim/coordinator/participant.h"

namespace vow::sim::coordinator {

// State shared by all clients of a run.
struct Registry {
  std::vector<Participant*> participants;    // all that accept calls
  std::vector<Participant*> step_executors;  // those that also execute saga steps
  std::vector<txn::Xid> transactions;        // every transaction of the run
};

class Initiator final : public Client {
 public:
  struct Behavior {
    Time think_time = 0;
    Time call_timeout = 0;
    Time commit_delay = 0;  // maximum delay before commit or rollback
    std::uint32_t max_timeout_s = 0;
    // Probabilities.
    double begin_by_call = 0;
    double shared = 0;             // a branch is shared by several calls
    double repeat_late = 0;        // a duplicate of a call arrives seconds later
    double early_reply = 0;        // a participant replies before its vote is accepted
    double rollback_in_doubt = 0;  // rolls back after a commit without a final response
    double wrong_list = 0;         // the commit request lists the wrong preparations
    double early_commit = 0;       // commits before the last call has returned
    double abandon = 0;            // abandons the transaction at any point
    double sagas = 0;              // the transaction starts a saga
    std::uint32_t wait_finished_ms = 0;
  };

  Initiator(const Environment& env, NodeId id, std::string name, const Timeouts& timeouts,
            const Behavior& behavior, Registry& registry, Random random)
      : Client(env, id, std::move(name), timeouts, random), behavior_(behavior), registry_(registry) {}

  // Starts the final phase, in which this many more transactions must finish.
  void finish_with(std::uint64_t transactions);
  [[nodiscard]] bool is_finished() const { return finishing_ && remaining_ == 0; }
  // Called when a leader is elected. May retry a pending commit or rollback there immediately, before the
  // leader has resumed the decisions of earlier terms.
  void retry_at(NodeId leader);

 private:
  struct Call {
    WorkRequest request;
    Participant* to = nullptr;
    std::uint32_t attempts = 0;
    bool handle_outcome = false;
    bool abandoned = false;
    WorkReply reply;
  };
  struct Transaction {
    txn::Xid xid;
    std::vector<Call> calls;
    std::vector<txn::Preparation> listed;
    std::vector<sagas::Definition> sagas;
    bool has_wrong_list = false;
    bool commits_early = false;
    bool wants_rollback = false;
    bool in_doubt = false;  // the outcome of a commit request is unknown
    std::uint32_t attempts = 0;
  };

  void on_start() override;
  void on_crash() override;

  void schedule_next(Time delay);
  void begin();
  void start_calls(const txn::Xid& xid);
  [[nodiscard]] Participant* another_instance(Participant* known);
  [[nodiscard]] sagas::Definition draw_saga();
  [[nodiscard]] WorkRequest draw_request(const txn::Xid& xid, std::size_t index);
  void make_call(std::uint64_t serial, std::size_t index);
  void send_call(const Call& call, std::function<void(std::optional<WorkReply>)> done);
  void call_ended();
  void all_calls_ended();
  void request_completion(std::uint64_t serial);
  void handle_outcome(const std::optional<txn::Response>& response);
  void finish_transaction();
  [[nodiscard]] bool should_abandon();

  const Behavior behavior_;
  Registry& registry_;
  bool finishing_ = false;
  std::uint64_t remaining_ = 0;
  Transaction current_;
  std::uint64_t serial_ = 0;  // incremented per transaction
  std::uint32_t sequence_ = 0;
  std::optional<std::pair<Term, txn::SessionNumber>> sequence_session_;
};

}  // namespace vow::sim::coordinator
