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
struct Business {
  std::vector<Participant*> participants;
  std::vector<txn::Xid> begun;  // every transaction of the run
};

class Initiator final : public Client {
 public:
  struct Manners {
    Time think = 0;
    Time call_patience = 0;
    Time dither = 0;  // maximum delay before commit or rollback
    std::uint32_t timeout_s_max = 0;
    // Probabilities.
    double begin_by_call = 0;
    double shared = 0;       // a branch is shared by several calls
    double repeat_late = 0;  // a duplicate of a call arrives seconds later
    double early_reply = 0;  // a participant replies before its vote is accepted
    double impatience = 0;   // rolls back after a commit without a final response
    double misname = 0;      // the commit request lists the wrong preparations
    double haste = 0;        // commits before the last call has returned
    double give_up = 0;      // abandons the transaction at any point
    double sagas = 0;        // the transaction starts a saga
    std::uint32_t wait_finished_ms = 0;
  };

  Initiator(const Surroundings& around, NodeId id, std::string name, const Habits& habits,
            const Manners& manners, Business& business, Random random)
      : Client(around, id, std::move(name), habits, random), manners_(manners), business_(business) {}

  // Starts the final phase, in which this many more transactions must finish.
  void finish_with(std::uint64_t transactions);
  [[nodiscard]] bool is_through() const { return finishing_ && owed_ == 0; }
  // Called when a leader is elected. May retry a pending commit or rollback there immediately, before the
  // leader has resumed the decisions of earlier terms.
  void ask_again_at(NodeId leader);

 private:
  struct Call {
    WorkRequest request;
    Participant* to = nullptr;
    std::uint32_t tries = 0;
    bool ended = false;
    bool abandoned = false;
    WorkReply reply;
  };
  struct Transaction {
    txn::Xid xid;
    std::vector<Call> calls;
    std::vector<txn::Preparation> named;
    std::vector<sagas::Definition> sagas;
    std::vector<std::vector<sagas::Step>> programs;  // per saga: the steps that this process will add
    bool misnamed = false;
    bool is_hasty = false;
    bool wants_rollback = false;
    bool in_doubt = false;  // the outcome of a commit request is unknown
    std::uint32_t tries = 0;
  };

  void started() override;
  void crashed() override;

  void next(Time delay);
  void begin();
  void begun(const txn::Xid& xid);
  [[nodiscard]] Participant* another_instance(Participant* known);
  [[nodiscard]] sagas::Definition draw_saga();
  [[nodiscard]] WorkRequest draw_request(const txn::Xid& xid, std::size_t nth);
  void make_call(std::uint64_t turn, std::size_t nth);
  void send_call(const Call& call, std::function<void(std::optional<WorkReply>)> done);
  void call_ended();
  void all_ended();
  void ask_for_end(std::uint64_t turn);
  void ended(const std::optional<txn::Answer>& answer);
  void over();
  // A dynamic saga, whose steps this process adds one at a time.
  struct SagaProgram {
    sagas::SagaId saga;
    std::vector<sagas::Step> steps;
    std::size_t next = 0;
  };
  void begin_programs();
  void go_on_with(const std::shared_ptr<SagaProgram>& program);
  [[nodiscard]] bool gives_up();

  const Manners manners_;
  Business& business_;
  bool finishing_ = false;
  std::uint64_t owed_ = 0;
  Transaction now_;
  std::uint64_t turn_ = 0;  // incremented per transaction
  std::uint32_t sequence_ = 0;
  std::optional<std::pair<Term, txn::SessionNumber>> sequence_of_;
};

}  // namespace vow::sim::coordinator
