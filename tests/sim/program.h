// The application on a simulated node: its replicated state machine and its event-loop hooks.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "common/base/random.h"
#include "coordinator/node/node.h"
#include "coordinator/state/txn/term_clock.h"

namespace vow::sim {

class Program {
 public:
  virtual ~Program() = default;

  [[nodiscard]] virtual node::StateMachine& machine() = 0;
  // Called once, before the node is used.
  virtual void attach(node::Node& /*node*/) {}

  // Event-loop hooks, as in coordinator/node/runner.h.
  virtual void wake(txn::ClockTime /*now*/) {}
  virtual void tick(node::Node& node) { node.tick(); }
  // Runs one iteration. Returns true if another is needed even without new input.
  [[nodiscard]] virtual bool run_iteration(node::Node& node) {
    node.process();
    return false;
  }

  // Returns a digest that is equal on all replicas that have applied the same entries.
  [[nodiscard]] virtual std::uint64_t digest() const = 0;
  virtual void check_invariants() const {}
};

// Creates the programs of a run and observes the commands that they apply.
class ProgramFactory {
 public:
  virtual ~ProgramFactory() = default;
  // Creates the program for a new process of `node`.
  [[nodiscard]] virtual std::unique_ptr<Program> make(NodeId node, Random random) = 0;
  // Creates the program whose state becomes the first snapshot of a new disk.
  [[nodiscard]] virtual std::unique_ptr<Program> make_initial(bool is_initial_member) = 0;
  // Called for each command of a committed entry, before a node applies the first.
  virtual void applying(storage::LogPosition at, std::string_view command) = 0;
  // Returns the interval, in log indexes, at which the replicas' digests are compared.
  [[nodiscard]] virtual std::uint64_t digest_interval() const { return 1; }
};

}  // namespace vow::sim
