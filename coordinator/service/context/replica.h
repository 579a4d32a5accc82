// The cell's replicated state on a node: connects the pure machine to node::StateMachine.
#pragma once

#include <functional>

#include "coordinator/node/state_machine.h"
#include "coordinator/raft/options.h"
#include "coordinator/state/machine/machine.h"

namespace vow::services {

// The answer to a command that has changed nothing.
inline constexpr std::string_view no_effect = "nothing";

class Replica final : public node::StateMachine {
 public:
  // Called on the loop for each command, right after it has taken effect.
  struct Change {
    storage::LogPosition at;
    const machine::Command& command;
    std::string_view bytes;  // the command, as the log has it
    machine::Effect effect;
  };
  using Applied = std::function<void(const Change&)>;

  explicit Replica(const txn::DecisionOptions& options = {}) : options_(options), machine_(options) {}

  void on_applied(Applied applied) { on_applied_ = std::move(applied); }
  // Called when a snapshot has taken the place of the state, and applied() says up to where.
  void on_adopted(std::function<void()> adopted) { on_adopted_ = std::move(adopted); }
  [[nodiscard]] const machine::Machine& machine() const { return machine_; }
  struct Figures {
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;  // of the records
  };
  // What this process has applied.
  [[nodiscard]] const Figures& figures() const { return figures_; }
  // The members' addresses according to this node's log, which may not be applied yet. At a start, applying
  // it takes a leader, and the node needs the addresses to find one.
  [[nodiscard]] machine::Members members_in(const raft::Restored& restored) const;
  // Sets the state with which the first nodes of a cell begin. To be called before bootstrap.
  void found(const machine::Found& found, const machine::Members& members);

  std::string apply(storage::LogPosition at, std::string_view command) override;
  void applied_to(storage::LogPosition at) override;
  [[nodiscard]] std::unique_ptr<Frozen> freeze() override;
  [[nodiscard]] std::unique_ptr<Loader> begin_load() override;
  void adopt(std::unique_ptr<Loader> loaded) override;

 private:
  txn::DecisionOptions options_;
  machine::Machine machine_;
  Applied on_applied_;
  std::function<void()> on_adopted_;
  bool is_adopted_ = false;
  Figures figures_;
};

}  // namespace vow::services
