// Targets for log records, snapshots and the history.
#include <map>

#include "coordinator/history/entries.h"
#include "coordinator/history/files.h"
#include "coordinator/state/machine/raft_snapshot.h"
#include "storage/disk/memory_disk.h"
#include "storage/raft_snapshot/snapshot_scan.h"
#include "tests/fuzz/target.h"
#include "tests/state/machine/digest.h"
#include "tests/state/machine/generator.h"

namespace vow::fuzz {
namespace {

using machine::Machine;
using machine::test::Generator;

constexpr std::uint64_t seed_count = 12;

// Applies random commands that refer to the machine's state, and returns their encodings.
Inputs apply_random(Machine& state, std::uint64_t seed, std::size_t count) {
  Generator generator(seed, &state);
  Inputs records;
  while (records.size() < count) {
    machine::Command command = generator.bootstrap();
    if (!records.empty())
      command = records.size() % 7 == 0 ? generator.version_2_command() : generator.command();
    state.apply(generator.position(), command);
    records.push_back(machine::encode(command));
  }
  return records;
}

Inputs write_chunks(Machine& state) {
  machine::SnapshotWriter writer(state.freeze());
  Inputs chunks;
  while (auto chunk = writer.next_chunk()) chunks.push_back(*std::move(chunk));
  return chunks;
}

std::unique_ptr<Machine> restore_chunks(const auto& chunks) {
  machine::SnapshotReader reader({});
  for (const std::string_view chunk : chunks)
    if (!reader.add_chunk(chunk)) return nullptr;
  return reader.finish();
}

void check_snapshot_round_trip(Machine& state) {
  const std::unique_ptr<Machine> restored = restore_chunks(write_chunks(state));
  VOW_CHECK(restored != nullptr, "the machine cannot restore its own snapshot");
  VOW_CHECK(digest_of(*restored) == digest_of(state), "the restored state differs");
}

std::unique_ptr<storage::File> write_file(storage::Disk& disk, const std::string& name,
                                          std::string_view bytes) {
  std::unique_ptr<storage::File> file = *disk.open(name, storage::Disk::OpenMode::create);
  VOW_CHECK(file->write(0, bytes).ok(), "cannot write {}", name);
  return file;
}

// Returns true if all entries are valid.
bool decode_history(std::string_view bytes) {
  const std::vector<history::Entry> entries = history::parse_entries(bytes);
  const auto is_valid = [](const history::Entry& entry) {
    return entry.kind == history::Kind::gap ? decode_gap(entry).has_value() : decode_entry(entry).has_value();
  };
  return !entries.empty() && std::ranges::count_if(entries, is_valid) == std::ssize(entries);
}

const history::FileSeries::Options history_options{.name = "history", .max_bytes = 1u << 20};
const std::string first_history_file = "history-0000000001";

}  // namespace

// Each part of the input is a command.
bool run_log_record(std::string_view input) {
  Machine state({.grace_period_ms = 1'000});
  storage::LogPosition position{Index(1), Term(2)};
  std::map<std::pair<std::uint32_t, std::uint32_t>, txn::Xid> xids;
  for (const std::string_view bytes : split_parts(input)) {
    const auto command = machine::decode(bytes);
    if (!command) return false;
    VOW_CHECK(machine::decode(machine::encode(*command)) == command, "the round trip differs");
    if (const auto* decide = std::get_if<machine::Decide>(&*command)) {
      // check_invariants() assumes that a session uses each sequence number for one xid.
      const txn::Xid& xid = decide->xid;
      if (xids.try_emplace({xid.session, xid.sequence}, xid).first->second != xid) return false;
      position.term = std::max(position.term, xid.deciding_term());
    }
    state.apply(position, *command);
  }
  state.check_invariants();
  check_snapshot_round_trip(state);
  return true;
}

Inputs log_record_seeds() {
  Inputs seeds;
  for (std::uint64_t seed = 1; seed <= seed_count; ++seed) {
    Machine state;
    seeds.push_back(join_parts(apply_random(state, seed, 30)));
  }
  return seeds;
}

// Each part of the input is a chunk, so no checksum is in the way. A state that is accepted must be usable.
bool run_raft_snapshot(std::string_view input) {
  const std::unique_ptr<Machine> state = restore_chunks(split_parts(input));
  if (!state) return false;
  apply_random(*state, input.size(), 10);
  check_snapshot_round_trip(*state);
  for (std::size_t slot = 0; slot < state->locks().leases().slots(); ++slot) {
    if (const locks::Lease* lease = state->locks().leases().at(slot))
      state->apply({}, locks::Record(locks::EndLease{lease->lease_id, {}}));
  }
  return true;
}

Inputs raft_snapshot_seeds() {
  Inputs seeds;
  for (std::uint64_t seed = 1; seed <= seed_count; ++seed) {
    Machine state({.grace_period_ms = 1'000});
    apply_random(state, seed, 8 * seed);
    seeds.push_back(join_parts(write_chunks(state)));
  }
  return seeds;
}

// The scan reads each length before the checksum that covers it.
bool run_raft_snapshot_file(std::string_view input) {
  storage::MemoryDisk disk;
  const std::unique_ptr<storage::File> file = write_file(disk, "snapshot", input);
  auto scan = storage::SnapshotScan::begin(*file, "snapshot");
  if (!scan) return false;
  for (auto chunk = scan->next(); chunk.ok(); chunk = scan->next()) {
    if (*chunk) continue;
    VOW_CHECK(verify_header_and_footer(*file, scan->meta().id).ok(), "the quick check rejects a valid file");
    return true;
  }
  return false;
}

Inputs raft_snapshot_file_seeds() {
  namespace format = storage::snapshot_format;
  std::string file = format::encode_header({Index(5), Term(2)}, "configuration");
  for (const char* chunk : {"a", "bc"}) file += format::encode_chunk(chunk, format::stored_checksum(file));
  return {file + format::encode_footer({.chunks = 2, .bytes = 3}, format::stored_checksum(file))};
}

// The input is tried as a file, and as the entries of a block, which have no checksum of their own.
bool run_history(std::string_view input) {
  storage::MemoryDisk disk;
  write_file(disk, first_history_file, input);
  bool is_valid = decode_history(input);
  const auto read =
      history::FileSeries::open(disk, history_options)
          ->read_reverse(0, txn::Xid::max_begin_ms, [&](std::uint64_t, std::string_view entries) {
            return is_valid = decode_history(entries);
          });
  return read.ok() && is_valid;
}

Inputs history_seeds() {
  using history::Kind;
  Inputs seeds;
  const auto add = [&](Kind kind, const std::string& bytes) {
    history::append(seeds.emplace_back(), {kind, 1'700'000'000'000, bytes});
  };
  Machine state;
  apply_random(state, 1, 50);
  for (std::size_t slot = 0; slot < state.sagas().slots(); ++slot) {
    const sagas::SagaTable::Entry* saga = state.sagas().at(slot);
    if (saga == nullptr) continue;
    add(Kind::saga, history::encode_entry(services::RecentSagas::Finished{*saga}));
    add(Kind::attempt, history::encode_entry(saga->id, "trip", {}));
  }
  Generator generator(1, &state);
  const auto decide = generator.make<machine::Decide>();
  add(Kind::command, machine::encode(decide));
  add(Kind::command, machine::encode(generator.make<txn::ForceBranch>()));
  services::RecentTransactions::Entry rollback;
  rollback.xid = decide.xid;
  rollback.branches.emplace_back().preparation.branch = generator.make<txn::BranchName>();
  add(Kind::rollback, history::encode_entry(rollback));
  add(Kind::gap, history::encode_gap(1, true));

  storage::MemoryDisk disk;
  auto files = history::FileSeries::open(disk, history_options);
  VOW_CHECK(files->append({Index(1), 1, 2, seeds.back()}).ok(), "cannot write the history");
  seeds.push_back(
      *(*disk.open(first_history_file, storage::Disk::OpenMode::existing))->read(0, files->bytes()));
  return seeds;
}

}  // namespace vow::fuzz
