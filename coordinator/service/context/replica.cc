#include "coordinator/service/context/replica.h"

#include <algorithm>

#include "coordinator/common/base/check.h"
#include "coordinator/node/batch.h"
#include "coordinator/state/machine/snapshot.h"

namespace vow::services {
namespace {

class FrozenState final : public node::StateMachine::Frozen {
 public:
  explicit FrozenState(machine::Machine::Frozen frozen) : writer_(std::move(frozen)) {}
  std::optional<std::string> next_chunk() override { return writer_.next_chunk(); }

 private:
  machine::SnapshotWriter writer_;
};

class StateLoader final : public node::StateMachine::Loader {
 public:
  explicit StateLoader(const txn::DecisionOptions& options) : reader_(options) {}
  bool add_chunk(std::string_view chunk) override { return reader_.add_chunk(chunk); }
  std::unique_ptr<machine::Machine> finish() { return reader_.finish(); }

 private:
  machine::SnapshotReader reader_;
};

}  // namespace

void Replica::initialize(const machine::Bootstrap& bootstrap, const machine::Members& members) {
  const storage::LogPosition initial_position;
  machine_.apply(initial_position, bootstrap);
  machine::DeclareMembers declared;
  for (const auto& [node, addresses] : members) {
    machine_.apply(initial_position, machine::UpdateMember{node, addresses});
    declared.voters.push_back(addresses.peer);
  }
  std::ranges::sort(declared.voters);
  machine_.apply(initial_position, declared);
}

machine::Members Replica::latest_members(const raft::RecoveredState& recovered) const {
  machine::Members members = machine_.members();
  for (const storage::Entry& entry : recovered.entries) {
    if (entry.kind != storage::EntryKind::command || entry.index <= recovered.snapshot.index) continue;
    for (const std::string_view bytes : node::unpack(entry.payload.view())) {
      if (!machine::is_update_member(bytes)) continue;
      const auto command = machine::decode(bytes);
      if (!command) continue;
      const auto& update = std::get<machine::UpdateMember>(*command);
      members[update.node_id] = update.addresses;
    }
  }
  return members;
}

std::string Replica::apply(storage::LogPosition position, std::string_view bytes) {
  const auto command = machine::decode(bytes);
  VOW_CHECK(command.has_value(),
            "entry {} contains a command that this version of vow does not know. Install the version that "
            "the other members run",
            position.index.value());
  ++stats_.records;
  stats_.bytes += bytes.size();
  const machine::Effect effect = machine_.apply(position, *command);
  if (on_applied_) on_applied_({position, *command, bytes, effect});
  return effect == machine::Effect::applied ? std::string() : std::string(no_effect);
}

std::unique_ptr<Replica::Frozen> Replica::freeze() {
  return std::make_unique<FrozenState>(machine_.freeze());
}

std::unique_ptr<Replica::Loader> Replica::begin_load() { return std::make_unique<StateLoader>(options_); }

void Replica::adopt(std::unique_ptr<Loader> loader) {
  machine_ = std::move(*static_cast<StateLoader&>(*loader).finish());
  is_adopted_ = true;
}

void Replica::applied_to(storage::LogPosition position) {
  machine_.set_applied(position);
  if (std::exchange(is_adopted_, false) && on_adopted_) on_adopted_();
}

}  // namespace vow::services
