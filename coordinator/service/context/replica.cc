#include "coordinator/service/context/replica.h"

#include <algorithm>

#include "common/base/check.h"
#include "coordinator/node/batch.h"
#include "coordinator/state/machine/raft_snapshot.h"

namespace vow::services {
namespace {

class FrozenState final : public node::StateMachine::Frozen {
 public:
  explicit FrozenState(machine::Machine::Frozen frozen) : writer_(std::move(frozen)) {}
  std::optional<std::string> next_chunk() override { return writer_.next_chunk(); }

 private:
  machine::SnapshotWriter writer_;
};

// Once the state exceeds its limit, the loader discards it and only measures the remaining chunks.
class StateLoader final : public node::StateMachine::Loader {
 public:
  // The limit is above the quota, so that a node never rejects a state that it could have admitted itself.
  StateLoader(const txn::DecisionOptions& options, std::size_t quota_bytes)
      : options_(options), max_bytes_(quota_bytes + quota_bytes / 4), reader_(options) {}

  bool add_chunk(std::string_view chunk) override {
    if (header_.empty()) header_ = chunk;
    const bool is_valid = reader_.add_chunk(chunk);
    if (discarded_bytes_ == 0) {
      if (!is_valid) return false;
      if (max_bytes_ == 0 || reader_.state_bytes() <= max_bytes_) return true;
    }

    // Count the state and discard it. The new reader needs the header before any other chunk.
    discarded_bytes_ += reader_.state_bytes();
    reader_ = machine::SnapshotReader(options_);
    return reader_.add_chunk(header_);
  }

  std::optional<std::string> error() const override {
    if (discarded_bytes_ == 0) return std::nullopt;
    const std::size_t state_mib = (discarded_bytes_ >> 20) + 1;
    return fmt::format(
        "VOW-1027: the state in the snapshot takes {} MiB, which does not fit this node's memory.budget; "
        "raise the budget, or the container's memory limit, to at least {}MiB (`vow explain VOW-1027`)",
        state_mib, 3 * state_mib);
  }

  std::unique_ptr<machine::Machine> finish() { return reader_.finish(); }

 private:
  const txn::DecisionOptions options_;
  const std::size_t max_bytes_;
  machine::SnapshotReader reader_;
  std::string header_;  // the first chunk
  std::size_t discarded_bytes_ = 0;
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

  // Add the address updates in the log after the snapshot, which have not been applied yet.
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

  // A check that fails here fails on every replica, and again after a restart, so it must name its cause.
  const CheckContext context([&position, &command] {
    return fmt::format("applying entry {} to {}", position.index.value(), machine::describe_object(*command));
  });
  const machine::Effect effect = machine_.apply(position, *command);
  if (on_applied_) on_applied_({position, *command, bytes, effect});
  return effect == machine::Effect::applied ? std::string() : std::string(no_effect);
}

std::unique_ptr<Replica::Frozen> Replica::freeze() {
  return std::make_unique<FrozenState>(machine_.freeze());
}

std::unique_ptr<Replica::Loader> Replica::begin_load() {
  return std::make_unique<StateLoader>(options_, state_quota_bytes_);
}

void Replica::adopt(std::unique_ptr<Loader> loader) {
  machine_ = std::move(*static_cast<StateLoader&>(*loader).finish());
  is_adopted_ = true;
}

void Replica::applied_to(storage::LogPosition position) {
  machine_.set_applied(position);
  const bool was_adopted = std::exchange(is_adopted_, false);
  if (was_adopted && on_adopted_) on_adopted_();
}

}  // namespace vow::services
