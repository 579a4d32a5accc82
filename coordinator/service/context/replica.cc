#include "coordinator/service/context/replica.h"

#include "coordinator/common/base/check.h"
#include "coordinator/node/batch.h"
#include "coordinator/state/machine/snapshot.h"

namespace vow::services {
namespace {

class FrozenState final : public node::StateMachine::Frozen {
 public:
  explicit FrozenState(machine::Machine::Frozen frozen) : writer_(std::move(frozen)) {}
  std::optional<std::string> next_chunk() override { return writer_.next_piece(); }

 private:
  machine::SnapshotWriter writer_;
};

class StateLoader final : public node::StateMachine::Loader {
 public:
  explicit StateLoader(const txn::DecisionOptions& options) : reader_(options) {}
  bool take(std::string_view chunk) override { return reader_.take(chunk); }
  std::unique_ptr<machine::Machine> finish() { return reader_.finish(); }

 private:
  machine::SnapshotReader reader_;
};

}  // namespace

void Replica::found(const machine::Found& found, const machine::Members& members) {
  const storage::LogPosition before_all;
  machine_.apply(before_all, found);
  for (const auto& [node, addresses] : members) {
    machine_.apply(before_all, machine::Describe{node, addresses});
  }
}

machine::Members Replica::members_in(const raft::Restored& restored) const {
  machine::Members members = machine_.members();
  for (const storage::Entry& entry : restored.entries) {
    if (entry.kind != storage::EntryKind::command || entry.index <= restored.snapshot.index) continue;
    for (const std::string_view bytes : node::unpack(entry.payload.view())) {
      if (!machine::is_describe(bytes)) continue;
      const auto command = machine::decode(bytes);
      if (!command) continue;
      const auto& described = std::get<machine::Describe>(*command);
      members[described.node] = described.addresses;
    }
  }
  return members;
}

std::string Replica::apply(storage::LogPosition at, std::string_view bytes) {
  const auto command = machine::decode(bytes);
  VOW_CHECK(
      command.has_value(),
      "entry {} contains a command that this version of vow does not know. Install the version that the other "
      "members run",
      at.index.value());
  ++figures_.records;
  figures_.bytes += bytes.size();
  const machine::Effect effect = machine_.apply(at, *command);
  if (on_applied_) on_applied_({at, *command, bytes, effect});
  return effect == machine::Effect::done ? std::string() : std::string(no_effect);
}

std::unique_ptr<Replica::Frozen> Replica::freeze() {
  return std::make_unique<FrozenState>(machine_.freeze());
}

std::unique_ptr<Replica::Loader> Replica::begin_load() { return std::make_unique<StateLoader>(options_); }

void Replica::adopt(std::unique_ptr<Loader> loaded) {
  machine_ = std::move(*static_cast<StateLoader&>(*loaded).finish());
  is_adopted_ = true;
}

void Replica::applied_to(storage::LogPosition at) {
  machine_.applied_to(at);
  if (std::exchange(is_adopted_, false) && on_adopted_) on_adopted_();
}

}  // namespace vow::services
