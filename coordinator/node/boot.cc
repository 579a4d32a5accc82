#include "coordinator/node/boot.h"

#include "common/base/bug_injection.h"
#include "coordinator/node/batch.h"
#include "coordinator/node/disk.h"
#include "coordinator/node/version_check.h"

namespace vow::node {
namespace {

using storage::Fault;
using storage::LogPosition;

storage::Result<bool> log_contains(storage::LogStore& log, LogPosition position) {
  if (position == log.base()) return true;
  if (position.index <= log.base().index || position.index > log.last().index) return false;

  auto entries = log.read(position.index, 1);
  if (!entries) return Failure{entries.error()};
  return !entries->empty() && entries->front().position() == position;
}

storage::Result<std::vector<storage::Entry>> read_all(storage::LogStore& log) {
  constexpr std::size_t read_batch_bytes = 4u << 20;
  std::vector<storage::Entry> all;
  for (Index next = log.base().index.next(); next <= log.last().index;) {
    auto batch = log.read(next, read_batch_bytes);
    if (!batch) return batch;
    VOW_CHECK(!batch->empty() && batch->front().index == next,
              "the log has no entry {} although it ends at {}", next.value(), log.last().index.value());

    next = batch->back().index.next();
    std::move(batch->begin(), batch->end(), std::back_inserter(all));
  }
  return all;
}

storage::Result<Replayed> load_state(storage::SnapshotStore& snapshots, StateMachine& machine) {
  auto loader = machine.begin_load();
  const auto snapshot = load_latest(snapshots, *loader);
  if (!snapshot) return Failure{snapshot.error()};
  machine.adopt(std::move(loader));

  auto configuration = raft::decode_configuration(snapshot->configuration);
  if (configuration) return Replayed{snapshot->id.position, *std::move(configuration)};
  return storage::failure(Fault::corrupt, fmt::format("the snapshot at index {} has an invalid configuration",
                                                      snapshot->id.position.index.value()));
}

// Discards the log, which then continues after the snapshot at `position`.
storage::Result<void> restart_log(storage::LogStore& log, LogPosition position) {
  storage::LogWrite restart;
  restart.restart_at = position;
  // Advance the term to that of the snapshot, which may have become durable before the term in which it was
  // received. Clearing the vote is safe, because this node cannot have sent a vote in a term that it has not
  // persisted.
  if (log.hard_state().term < position.term) restart.hard_state = storage::HardState{position.term, NodeId()};
  return log.write(std::span(&restart, 1));
}

}  // namespace

storage::Result<void> bootstrap(storage::SnapshotStore& snapshots, StateMachine& machine,
                                const raft::Configuration& configuration, LogPosition start) {
  const auto latest = snapshots.latest();
  if (!latest) return Failure{latest.error()};
  if (*latest) {
    return storage::failure(
        Fault::wrong_identity,
        fmt::format("the data directory already contains a snapshot at index {} and belongs to an existing "
                    "node; start that node, or use an empty directory for a new one",
                    (*latest)->id.position.index.value()));
  }

  // Initial members start after index 1, and no log contains that entry. A node that joins later with an
  // empty log therefore cannot catch up from entries alone and must receive a snapshot.
  if (configuration.members().empty()) start = {};
  auto writer = snapshots.begin(start, raft::encode(configuration));
  if (!writer) return Failure{writer.error()};

  const auto frozen = machine.freeze();
  while (const auto chunk = frozen->next_chunk()) {
    if (auto written = (*writer)->append(*chunk); !written) return written;
  }
  if (auto finished = (*writer)->finish(); !finished) return Failure{finished.error()};
  return {};
}

storage::Result<raft::RecoveredState> recover(storage::LogStore& log, storage::SnapshotStore& snapshots,
                                              StateMachine& machine) {
  auto loaded = load_state(snapshots, machine);
  if (!loaded) return Failure{loaded.error()};
  const LogPosition position = loaded->position;
  if (log.base().index > position.index) {
    return storage::corruption(fmt::format(
        "entries are missing: the log starts after index {} but the latest snapshot is at index {}",
        log.base().index.value(), position.index.value()));
  }

  // Restart the log if it does not contain the snapshot's last entry. This completes the installation of a
  // received snapshot that a crash has interrupted.
  const auto contained = log_contains(log, position);
  if (!contained) return Failure{contained.error()};
  if (!*contained && !VOW_INJECTED_BUG(log_not_restarted_after_snapshot)) {
    if (auto restarted = restart_log(log, position); !restarted) return Failure{restarted.error()};
  }

  auto entries = read_all(log);
  if (!entries) return Failure{entries.error()};
  return raft::RecoveredState{log.hard_state(), position, std::move(loaded->configuration), log.base(),
                              *std::move(entries)};
}

storage::Result<Replayed> replay_committed(storage::LogStore& log, storage::SnapshotStore& snapshots,
                                           StateMachine& machine) {
  auto replayed = load_state(snapshots, machine);
  if (!replayed) return replayed;
  machine.applied_to(replayed->position);

  // A log that does not continue the snapshot adds nothing to it.
  const auto contained = log_contains(log, replayed->position);
  if (!contained) return Failure{contained.error()};
  if (!*contained) return replayed;

  // Apply only the entries that are known to be committed. A later leader may have replaced the others, and
  // reported their transactions as rolled back.
  const auto entries = read_all(log);
  if (!entries) return Failure{entries.error()};
  for (const storage::Entry& entry : *entries) {
    if (entry.index <= replayed->position.index) continue;
    if (entry.index > log.committed() && !VOW_INJECTED_BUG(restore_applies_log_tail)) {
      ++replayed->skipped;
      continue;
    }

    // Track the cluster version, because the state may contain records of that version from here on.
    if (entry.kind == storage::EntryKind::configuration)
      replayed->configuration.version = version_of_configuration(entry.payload.view());
    if (entry.kind == storage::EntryKind::command) {
      for (const std::string_view command : unpack(entry.payload.view()))
        machine.apply(entry.position(), command);
    }
    replayed->position = entry.position();
    machine.applied_to(replayed->position);
  }
  return replayed;
}

}  // namespace vow::node
