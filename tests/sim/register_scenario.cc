#include "tests/sim/register_scenario.h"

#include "common/base/check.h"

namespace vow::sim {

std::unique_ptr<Program> RegisterScenario::make(NodeId /*node*/, Random /*random*/) {
  return std::make_unique<RegisterProgram>(0);
}

// The ballast is part of the initial snapshot.
std::unique_ptr<Program> RegisterScenario::make_initial(bool /*founds*/) {
  return std::make_unique<RegisterProgram>(world_.options.snapshot_ballast);
}

void RegisterScenario::applying(storage::LogPosition at, std::string_view command) {
  const std::optional<Command> decoded = decode_command(command);
  VOW_CHECK(decoded.has_value(), "entry {} holds an undecodable command of {} bytes", to_string(at.index),
            command.size());
  ledger_.applied(decoded->attempt, at);
}

void RegisterScenario::start(const Context& context) {
  clients_ = std::make_unique<Workload>(context.world, context.cluster, ledger_, context.random);
  clients_->start_clients();
}

std::optional<std::string> RegisterScenario::pending_client_work() const {
  if (clients_->is_finished()) return std::nullopt;
  return "clients have pending operations";
}

}  // namespace vow::sim
