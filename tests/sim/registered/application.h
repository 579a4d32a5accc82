// A service with Seata's client. It runs one registered transaction at a time, whose branches use the databases in sequence
// or call a participant of the C++ SDK, and it executes phase two for all transactions. A crash releases its database locks.
//
//    begin ──▶ branch ──▶ ... ──▶ commit or roll back
//                │
//                └── AT: lock the rows in the database, register, write, unlock
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/coordinator/initiator.h"
#include "tests/sim/registered/gateway.h"

namespace vow::sim::coordinator {

class Application final : public Gateway {
 public:
  struct Behavior {
    Time think_time = 0;
    Time work_time = 0;
    std::uint32_t max_timeout_ms = 0;
    // Probabilities.
    double give_up = 0;         // a rollback races with a branch or with the commit
    double linger = 0;          // the next step waits until about the deadline
    double ignore_failure = 0;  // continues after a branch has failed
    double fail_command = 0;
    double change_row = 0;  // a row is changed outside of the transaction, which blocks the rollback
  };
  // The objects that all applications of a run share.
  struct Shared {
    RegisteredChecker& checker;
    Registry& registry;
    const std::vector<std::unique_ptr<BranchStore>>& stores;
    Behavior behavior;
  };

  // Several processes may be instances of one `application`.
  Application(const Environment& env, NodeId id, std::string application, const Timeouts& timeouts,
              const Shared& shared, Random random)
      : Gateway(env, id, application + "/" + std::to_string(id.value()), timeouts, shared.checker, random),
        application_(std::move(application)),
        shared_(shared) {}

  // Stops the process's own faults, and stops after two more transactions.
  void settle();
  [[nodiscard]] bool is_finished() const { return remaining_ == 0; }

 private:
  void on_start() override;
  void on_crash() override;
  void on_command(const services::Command& command) override;
  void execute(const services::Command& command);

  void schedule_transaction();
  void start_transaction();
  void run_next_step();
  void end_branch(bool succeeded);
  void end_transaction(bool commit);
  void maybe_give_up();

  [[nodiscard]] registered::Register make_branch(registered::Protocol protocol, const BranchStore& store);
  void run_at(BranchStore& store);
  void register_at(BranchStore& store, const registered::Register& branch, std::uint32_t attempts);
  void run_without_rows(BranchStore& store, registered::Protocol protocol);
  void work_on_registered(BranchStore& store, const registered::Register& branch);
  void read_for_update(BranchStore& store);
  void provoke_deadlock(const BranchStore& store);
  void call_participant();

  const std::string application_;
  Shared shared_;
  std::uint64_t connection_id_ = 0;
  txn::Xid xid_;
  std::uint64_t steps_left_ = 0;
  std::int64_t remaining_ = -1;  // transactions until the process stops; negative before settle()
};

}  // namespace vow::sim::coordinator
