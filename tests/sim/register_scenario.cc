#include "tests/sim/register_scenario.h"

#include "coordinator/common/base/check.h"

namespace vow::sim {

std::unique_ptr<Program> RegisterScenario::make(NodeId /*node*/, Random /*random*/) {
  return std::make_unique<RegisterProgram>(0);
}

// The ballast is part of the initial snapshot.
std::unique_ptr<Program> RegisterScenario::make_beginning(bool /*founds*/) {
  return std::make_unique<RegisterProgram>(world_.options.snapshot_ballast);
}

void RegisterScenario::applying(storage::LogPosition at, std::string_view command) {
  const std::optional<Command> decoded = decode_command(command);
  VOW_CHECK(decoded.has_value(), "entry {} holds an undecodable command of {} bytes",
            to_string(at.index), command.size());
  ledger_.applied(decoded->attempt, at);
}

void RegisterScenario::begin(const Stage& stage) {
  clients_ = std::make_unique<Workload>(stage.world, stage.cluster, ledger_, stage.random);
  clients_->begin();
}

std::optional<std::string> RegisterScenario::what_users_miss() const {
  if (clients_->is_through()) return std::nullopt;
  return "clients have pending operations";
}

}  // namespace vow::sim
