#include "coordinator/node/boot.h"

#include <algorithm>
#include <limits>

#include "coordinator/common/base/bug_injection.h"
#include "coordinator/node/disk.h"

namespace vow::node {
namespace {

using storage::Fault;
using storage::LogPosition;

storage::Result<bool> holds(storage::LogStore& log, LogPosition position) {
  if (position == log.base()) return true;
  if (position.index <= log.base().index || position.index > log.last().index) return false;
  auto entries = log.read(position.index, 1);
  if (!entries) return Failure{entries.error()};
  return !entries->empty() && entries->front().position() == position;
}

storage::Result<std::vector<storage::Entry>> read_all(storage::LogStore& log) {
  constexpr std::size_t bytes_at_a_time = 4u << 20;
  std::vector<storage::Entry> all;
  for (Index next = log.base().index.next(); next <= log.last().index;) {
    auto some = log.read(next, bytes_at_a_time);
    if (!some) return some;
    VOW_CHECK(!some->empty() && some->front().index == next, "the log has no entry {} although it ends at {}",
              next.value(), log.last().index.value());
    next = some->back().index.next();
    std::move(some->begin(), some->end(), std::back_inserter(all));
  }
  return all;
}

}  // namespace

storage::Result<void> bootstrap(storage::SnapshotStore& snapshots, StateMachine& machine,
                                const raft::Configuration& configuration) {
  const auto latest = snapshots.latest();
  if (!latest) return Failure{latest.error()};
  if (*latest) {
    return storage::failure(
        Fault::wrong_identity,
        fmt::format("the data directory already contains a snapshot at index {} and belongs to an existing "
                    "node; start that node, or use an empty directory for a new one",
                    (*latest)->id.at.index.value()));
  }
  // Initial members start after index 1, and no log contains that entry. A node that joins later with an
  // empty log therefore cannot catch up from entries alone and must receive a snapshot.
  const bool founds = !configuration.members().empty();
  const LogPosition beginning = founds ? LogPosition{Index(1), Term(1)} : LogPosition{};
  auto writer = snapshots.begin(beginning, raft::encode(configuration));
  if (!writer) return Failure{writer.error()};
  const auto frozen = machine.freeze();
  while (const auto chunk = frozen->next_chunk()) {
    if (auto written = (*writer)->append(*chunk); !written) return written;
  }
  if (auto finished = (*writer)->finish(); !finished) return Failure{finished.error()};
  return {};
}

storage::Result<raft::Restored> recover(storage::LogStore& log, storage::SnapshotStore& snapshots,
                                        StateMachine& machine) {
  auto loader = machine.begin_load();
  const auto snapshot = load_newest(snapshots, *loader);
  if (!snapshot) return Failure{snapshot.error()};
  machine.adopt(std::move(loader));
  const LogPosition at = snapshot->id.at;
  auto configuration = raft::decode_configuration(snapshot->configuration);
  if (!configuration) {
    return storage::failure(Fault::damaged,
                            fmt::format("the snapshot at index {} has an invalid configuration", at.index.value()));
  }
  if (log.base().index > at.index) {
    return storage::damage(fmt::format(
        "entries are missing: the log starts after index {} but the latest snapshot is at index {}",
        log.base().index.value(), at.index.value()));
  }
  const auto held = holds(log, at);
  if (!held) return Failure{held.error()};
  if (!*held && !VOW_INJECTED_BUG(log_not_restarted_after_snapshot)) {
    storage::LogWrite restart;
    restart.restart_at = at;
    // The snapshot may have become durable before the term in which it was received. In that case this node
    // cannot have sent a vote in that term.
    if (log.hard_state().term < at.term) restart.hard_state = storage::HardState{at.term, NodeId()};
    if (auto written = log.write(std::span(&restart, 1)); !written) return Failure{written.error()};
  }
  auto entries = read_all(log);
  if (!entries) return Failure{entries.error()};
  return raft::Restored{log.hard_state(), at, *std::move(configuration), log.base(), *std::move(entries)};
}

}  // namespace vow::node
