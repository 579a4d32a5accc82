#include "coordinator/state/machine/raft_snapshot.h"

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "coordinator/state/machine/record_fields.h"

namespace vow::machine {
namespace {

using schema::ChunkKind;

// A chunk ends with the record that makes it reach this size.
constexpr std::size_t target_chunk_bytes = 256u << 10;

struct SnapshotHeader {
  txn::Decisions::Header decisions;
  std::vector<UpdateMember> members{};
  std::uint64_t lock_counter = 0;
  RestoreInfo restore_info{};
  Roster roster{};
  Placement placement{};
  std::uint64_t last_backup_ms = 0;
};

void map_fields(auto& codec, Is<SnapshotHeader> auto& v) {
  auto& head = v.decisions;
  schema::SnapshotHeader(codec, head.cluster_id, head.incarnations, v.members, head.grace_period_ms,
                         head.horizon_ms, head.time_ms, head.time_resets, head.finished_count, head.resources,
                         v.lock_counter, head.epochs, v.restore_info, v.roster.declared, v.roster.removed,
                         v.placement, v.last_backup_ms);
}

std::string encode_header(Machine::Frozen& state) {
  SnapshotHeader header{.decisions = std::move(state.decisions.header),
                        .lock_counter = state.locks.counter,
                        .restore_info = state.restore_info,
                        .roster = std::move(state.roster),
                        .placement = state.placement,
                        .last_backup_ms = state.last_backup_ms};
  for (const auto& [node, addresses] : state.members) header.members.push_back({node, addresses});
  return encode_struct(header, {static_cast<char>(ChunkKind::header)});
}

std::vector<const registered::Branch*> list_branches(const registered::Table::Storage::Frozen& table) {
  std::vector<const registered::Branch*> branches;
  for (std::size_t slot = 0; slot < table.slots(); ++slot) {
    if (table.at(slot) == nullptr) continue;
    for (const registered::Branch& branch : table.at(slot)->branches) branches.push_back(&branch);
  }
  return branches;
}

// Gives a vector of records, or of pointers to them, the interface of a table.
template <class T>
struct VectorTable {
  explicit VectorTable(const std::vector<T>& list) : records(list) {}
  const std::vector<T>& records;
  [[nodiscard]] std::size_t slots() const { return records.size(); }
  [[nodiscard]] auto at(std::size_t slot) const {
    if constexpr (std::is_pointer_v<T>)
      return records[slot];
    else
      return &records[slot];
  }
};

// Encodes records from `slot` on, and advances `slot` past them. Returns nothing if no record is left.
std::optional<std::string> encode_chunk(ChunkKind kind, const auto& table, std::size_t& slot) {
  Encoder encoder;
  for (; slot < table.slots() && encoder.size() < target_chunk_bytes; ++slot) {
    if (const auto record = table.at(slot)) encoder.write(*record);
  }
  if (encoder.size() == 0) return std::nullopt;
  return encoder.take({static_cast<char>(kind)});
}

// Passes each record to `restore`. Returns false if a record is malformed or `restore` rejects it.
template <class Record>
bool restore_each(std::string_view bytes, auto restore) {
  for (Decoder decoder(bytes); !decoder.at_end();) {
    Record record;
    if (!decoder.next(record) || !restore(std::move(record))) return false;
  }
  return true;
}

}  // namespace

SnapshotWriter::SnapshotWriter(Machine::Frozen frozen)
    : frozen_(std::move(frozen)),
      forced_(std::move(frozen_.decisions.header.forced)),
      forced_outcomes_(std::move(frozen_.decisions.header.forced_outcomes)) {
  for (const auto& [principal, grant] : frozen_.access->grants()) grants_.push_back(grant.get());
  for (const auto& [id, token] : frozen_.access->tokens()) tokens_.push_back(token.get());
  for (const auto& [name, resource] : frozen_.resources) resources_.push_back(&resource);
}

std::optional<std::string> SnapshotWriter::next_chunk() {
  if (!header_written_) {
    header_written_ = true;
    branches_ = list_branches(frozen_.registered.unfinished);
    return encode_header(frozen_);
  }

  // The tables follow in a fixed order, because records refer to earlier ones. A finished table yields
  // nothing.
  auto chunk = encode_chunk(ChunkKind::decisions, frozen_.decisions.decisions, next_slots_[0]);
  if (!chunk) chunk = encode_chunk(ChunkKind::commit_bitmaps, frozen_.decisions.bits, next_slots_[1]);
  if (!chunk) chunk = encode_chunk(ChunkKind::sagas, frozen_.sagas, next_slots_[2]);
  if (!chunk) chunk = encode_chunk(ChunkKind::leases, frozen_.locks.leases, next_slots_[3]);
  if (!chunk) chunk = encode_chunk(ChunkKind::lock_requests, frozen_.locks.entries, next_slots_[4]);
  if (!chunk) chunk = encode_chunk(ChunkKind::forced_branches, VectorTable(forced_), next_slots_[5]);
  if (!chunk) chunk = encode_chunk(ChunkKind::grants, VectorTable(grants_), next_slots_[6]);
  if (!chunk) chunk = encode_chunk(ChunkKind::tokens, VectorTable(tokens_), next_slots_[7]);
  if (!chunk) chunk = encode_chunk(ChunkKind::forced_outcomes, VectorTable(forced_outcomes_), next_slots_[8]);
  if (!chunk && !VOW_INJECTED_BUG(snapshot_loses_saga_keys))
    chunk = encode_chunk(ChunkKind::saga_keys, frozen_.keys, next_slots_[9]);
  if (!chunk) chunk = encode_chunk(ChunkKind::registered, frozen_.registered.unfinished, next_slots_[10]);
  if (!chunk) chunk = encode_chunk(ChunkKind::registered_branches, VectorTable(branches_), next_slots_[11]);
  if (!chunk) chunk = encode_chunk(ChunkKind::finished, frozen_.registered.finished, next_slots_[12]);
  if (!chunk) chunk = encode_chunk(ChunkKind::remembered_resources, VectorTable(resources_), next_slots_[13]);
  return chunk;
}

bool SnapshotReader::add_chunk(std::string_view chunk) {
  if (chunk.empty()) return false;
  const auto kind = static_cast<ChunkKind>(chunk.front());
  // The header comes first, and only once.
  if (has_header_ == (kind == ChunkKind::header)) return false;

  const std::string_view bytes = chunk.substr(1);
  const auto add_to_locks = [this](auto record) { return machine_->mutable_locks().add(std::move(record)); };
  const auto add_to_access = [this](auto record) { return access_.apply(std::move(record)); };
  const auto add_to_registered = [this](auto&& record) {
    return machine_->mutable_registered().restore(std::forward<decltype(record)>(record));
  };

  switch (kind) {
    case ChunkKind::header:
      return restore_header(bytes);
    case ChunkKind::decisions:
      return restore_each<txn::Decision>(
          bytes, [this](txn::Decision decision) { return restore_decision(std::move(decision)); });
    case ChunkKind::commit_bitmaps:
      return restore_each<txn::CommittedBits::Chunk>(bytes, [this](const txn::CommittedBits::Chunk& bitmap) {
        const std::size_t bytes_before = machine_->decisions().bits().bytes();
        machine_->mutable_decisions().restore(bitmap);
        return machine_->decisions().bits().bytes() > bytes_before;  // a duplicate adds nothing
      });
    case ChunkKind::sagas:
      return restore_each<DecodedSaga>(bytes, [this](DecodedSaga decoded) {
        return !decoded.running->saga.is_finished() && machine_->restore(*std::move(decoded.running));
      });
    case ChunkKind::saga_keys:
      return restore_each<sagas::KeyTable::Entry>(
          bytes, [this](sagas::KeyTable::Entry key) { return machine_->restore(std::move(key)); });
    case ChunkKind::leases:
      return restore_each<locks::Lease>(bytes, add_to_locks);
    case ChunkKind::lock_requests:
      return restore_each<locks::Entry>(bytes, add_to_locks);
    case ChunkKind::registered:
      return restore_each<registered::Transaction>(bytes, add_to_registered);
    case ChunkKind::registered_branches:
      return restore_each<registered::Branch>(bytes, add_to_registered);
    case ChunkKind::finished:
      return restore_each<registered::Finished>(bytes, add_to_registered);
    case ChunkKind::grants:
      return restore_each<access::Grant>(bytes, add_to_access);
    case ChunkKind::tokens:
      return restore_each<access::Token>(bytes, add_to_access);
    case ChunkKind::remembered_resources:
      return restore_each<RememberedResource>(
          bytes, [this](const RememberedResource& resource) { return machine_->restore(resource); });
    case ChunkKind::forced_outcomes:
      return restore_each<txn::ForceOutcome>(bytes, [this](const auto& outcome) {
        return machine_->mutable_decisions().add_forced_outcome(outcome);
      });
    case ChunkKind::forced_branches:
      return restore_each<txn::ForceBranch>(bytes, [this](const txn::ForceBranch& force) {
        if (!machine_->decisions().contains(force.xid)) return false;
        machine_->mutable_decisions().restore(force);
        return true;
      });
  }
  return false;
}

bool SnapshotReader::restore_header(std::string_view bytes) {
  SnapshotHeader header;
  if (!decode_struct(bytes, header)) return false;

  Members members;
  for (const UpdateMember& member : header.members) members[member.node_id] = member.addresses;
  resources_ = header.decisions.resources;

  machine_->restore(std::move(members));
  machine_->restore(std::move(header.roster));
  machine_->restore(header.placement);
  machine_->mutable_decisions().restore(std::move(header.decisions));
  machine_->mutable_locks().restore_counter(header.lock_counter);
  machine_->restore(std::move(header.restore_info));
  machine_->restore(RecordBackup{header.last_backup_ms});
  has_header_ = true;
  return true;
}

bool SnapshotReader::restore_decision(txn::Decision decision) {
  for (const txn::DecidedBranch& branch : decision.branches) {
    const auto index = static_cast<std::size_t>(branch.resource_index);
    if (index >= resources_.size() || resources_[index].empty()) return false;
  }

  if (machine_->decisions().contains(decision.xid)) return false;
  machine_->mutable_decisions().restore(std::move(decision));
  return true;
}

std::unique_ptr<Machine> SnapshotReader::finish() {
  VOW_CHECK(has_header_, "the snapshot has no header");
  machine_->mutable_decisions().finish_restore();
  machine_->mutable_registered().reschedule(machine_->decisions());
  machine_->restore(std::move(access_));
  return std::move(machine_);
}

}  // namespace vow::machine
