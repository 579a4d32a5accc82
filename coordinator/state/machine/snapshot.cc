#include "coordinator/state/machine/snapshot.h"

#include <algorithm>

#include "coordinator/common/base/bytes.h"
#include "coordinator/common/base/check.h"
#include "coordinator/state/machine/lock_fields.h"
#include "coordinator/state/machine/saga_fields.h"

namespace vow::machine {
namespace {

enum class Piece : std::uint8_t {
  head = 1,
  decisions = 2,
  bits = 3,
  resets = 4,
  sagas = 5,
  leases = 6,
  locks = 7,
  lock_counter = 8
};
constexpr std::uint8_t version = 1;
// A piece ends with the record that makes it this large.
constexpr std::size_t piece_bytes = 256u << 10;

ByteWriter begin(Piece piece) {
  ByteWriter out;
  out.u8(version);
  out.u8(static_cast<std::uint8_t>(piece));
  return out;
}

void put(ByteWriter& out, const txn::Decision& decision, const std::vector<std::uint32_t>& places) {
  machine::put(out, decision.xid);
  out.u64(decision.decided_ms);
  out.u64(decision.finished_nth);
  out.u32(static_cast<std::uint32_t>(decision.branches.size()));
  for (const txn::DecidedBranch& branch : decision.branches) {
    machine::put(out, branch.preparation);
    out.u32(places[static_cast<std::size_t>(branch.resource)]);
    out.u8(branch.forced ? 1 : 0);
  }
}

txn::Decision get_decision(ByteReader& in, bool& ok) {
  txn::Decision decision;
  decision.xid = get_xid(in);
  decision.decided_ms = in.u64();
  decision.finished_nth = in.u64();
  for (std::size_t left = get_count(in, ok); left > 0; --left) {
    txn::DecidedBranch branch;
    branch.preparation = get_preparation(in, ok);
    branch.resource = txn::ResourceNumber(in.u32());
    branch.forced = in.u8() == 1;
    decision.branches.push_back(branch);
  }
  return decision;
}

void put(ByteWriter& out, const txn::CommittedBits::Chunk& chunk) {
  out.u32(chunk.incarnation);
  out.u32(chunk.term);
  out.u32(chunk.session);
  out.u32(chunk.nth);
  out.u64(chunk.last_deadline_ms);
  for (const std::uint64_t word : chunk.bits) out.u64(word);
}

txn::CommittedBits::Chunk get_chunk(ByteReader& in) {
  txn::CommittedBits::Chunk chunk;
  chunk.incarnation = in.u32();
  chunk.term = in.u32();
  chunk.session = in.u32();
  chunk.nth = in.u32();
  chunk.last_deadline_ms = in.u64();
  for (std::uint64_t& word : chunk.bits) word = in.u64();
  return chunk;
}

void put(ByteWriter& out, const txn::Forced& forced) {
  machine::put(out, forced.branch);
  out.u8(forced.committed ? 1 : 0);
  out.u64(forced.at_ms);
  out.bytes(forced.who);
  out.bytes(forced.why);
}

txn::Forced get_forced(ByteReader& in, bool& ok) {
  txn::Forced forced;
  forced.branch = get_branch(in, ok);
  forced.committed = in.u8() == 1;
  forced.at_ms = in.u64();
  forced.who = in.bytes();
  forced.why = in.bytes();
  return forced;
}

// The next piece of these records, from `slot` on. None: there are no more, and `slot` is 0 again.
std::optional<std::string> piece_of(Piece kind, const auto& records, std::size_t& slot) {
  ByteWriter out = begin(kind);
  const std::size_t empty = out.view().size();
  for (; slot < records.slots() && out.view().size() < piece_bytes; ++slot) {
    if (const auto* record = records.at(slot)) machine::put(out, *record);
  }
  if (out.view().size() > empty) return out.take();
  slot = 0;
  return std::nullopt;
}

std::string lock_counter_piece(std::uint64_t counter) {
  ByteWriter out = begin(Piece::lock_counter);
  out.u64(counter);
  return out.take();
}

// Adds the leases or the requests of a piece, as `get` reads them.
bool add_all(ByteReader& in, locks::Locks& to, auto get) {
  bool ok = true;
  while (ok && in.left() > 0) ok = to.add(get(in, ok)) && ok;
  return ok && in.ok();
}

}  // namespace

SnapshotWriter::SnapshotWriter(Machine::Frozen frozen) : frozen_(std::move(frozen)) {
  std::uint32_t place = 0;
  for (const std::string& resource : frozen_.decisions.head.resources)
    places_.push_back(resource.empty() ? 0 : place++);
  std::erase(frozen_.decisions.head.resources, std::string());
}

std::optional<std::string> SnapshotWriter::next_piece() {
  switch (next_) {
    case Next::head:
      next_ = Next::resets;
      return head();
    case Next::resets:
      next_ = Next::decisions;
      if (!frozen_.decisions.head.resets.empty()) return resets();
      [[fallthrough]];
    case Next::decisions:
      if (slot_ < frozen_.decisions.decisions.slots()) return decisions();
      next_ = Next::bits;
      slot_ = 0;
      [[fallthrough]];
    case Next::bits:
      if (slot_ < frozen_.decisions.bits.slots()) return bits();
      next_ = Next::sagas;
      slot_ = 0;
      [[fallthrough]];
    case Next::sagas:
      if (auto piece = piece_of(Piece::sagas, frozen_.sagas, slot_)) return piece;
      next_ = Next::leases;
      [[fallthrough]];
    case Next::leases:
      if (auto piece = piece_of(Piece::leases, frozen_.locks.leases, slot_)) return piece;
      next_ = Next::locks;
      [[fallthrough]];
    case Next::locks:
      if (auto piece = piece_of(Piece::locks, frozen_.locks.entries, slot_)) return piece;
      next_ = Next::end;
      if (frozen_.locks.counter != 0) return lock_counter_piece(frozen_.locks.counter);
      [[fallthrough]];
    case Next::end:
      return std::nullopt;
  }
  return std::nullopt;
}

std::string SnapshotWriter::head() const {
  const txn::Decisions::Head& head = frozen_.decisions.head;
  ByteWriter out = begin(Piece::head);
  out.u32(static_cast<std::uint32_t>(frozen_.members.size()));
  for (const auto& [node, addresses] : frozen_.members) {
    out.u64(node.value());
    machine::put(out, addresses);
  }
  out.u32(head.cell);
  out.u32(static_cast<std::uint32_t>(head.incarnations.size()));
  for (const std::uint32_t incarnation : head.incarnations) out.u32(incarnation);
  for (const std::uint64_t number : {head.grace_ms, head.horizon_ms, head.time_ms, head.finished_count})
    out.u64(number);
  out.u32(static_cast<std::uint32_t>(head.resources.size()));
  for (const std::string& resource : head.resources) out.bytes(resource);
  out.u32(static_cast<std::uint32_t>(head.forced.size()));
  for (const auto& [xid, words] : head.forced) {
    machine::put(out, xid);
    out.u32(static_cast<std::uint32_t>(words.size()));
    for (const txn::Forced& forced : words) put(out, forced);
  }
  return out.take();
}

std::string SnapshotWriter::resets() const {
  ByteWriter out = begin(Piece::resets);
  for (const txn::TimeReset& reset : frozen_.decisions.head.resets) {
    out.u64(reset.before.value());
    out.u64(reset.at_ms);
    out.u64(reset.horizon_ms);
  }
  return out.take();
}

std::string SnapshotWriter::decisions() {
  ByteWriter out = begin(Piece::decisions);
  for (; slot_ < frozen_.decisions.decisions.slots() && out.view().size() < piece_bytes; ++slot_) {
    if (const txn::Decision* decision = frozen_.decisions.decisions.at(slot_)) put(out, *decision, places_);
  }
  return out.take();
}

std::string SnapshotWriter::bits() {
  ByteWriter out = begin(Piece::bits);
  for (; slot_ < frozen_.decisions.bits.slots() && out.view().size() < piece_bytes; ++slot_) {
    if (const txn::CommittedBits::Chunk* chunk = frozen_.decisions.bits.at(slot_)) put(out, *chunk);
  }
  return out.take();
}

bool SnapshotReader::take(std::string_view piece) {
  ByteReader in(piece);
  if (in.u8() != version) return false;
  const std::uint8_t kind = in.u8();
  if (!in.ok() || has_head_ == (kind == static_cast<std::uint8_t>(Piece::head))) return false;
  const std::string_view rest = piece.substr(2);
  switch (static_cast<Piece>(kind)) {
    case Piece::head:
      return take_head(rest);
    case Piece::decisions:
      return take_decisions(rest);
    case Piece::bits:
      return take_bits(rest);
    case Piece::resets:
      return take_resets(rest);
    case Piece::sagas:
      return take_sagas(rest);
    case Piece::leases:
      return add_all(in, machine_->restoring_locks(), get_lease);
    case Piece::locks:
      return add_all(in, machine_->restoring_locks(), get_lock_entry);
    case Piece::lock_counter:
      machine_->restoring_locks().restore_counter(in.u64());
      return in.at_end();
  }
  return false;
}

bool SnapshotReader::take_head(std::string_view piece) {
  ByteReader in(piece);
  bool ok = true;
  Members members;
  for (std::size_t n = get_count(in, ok); n > 0; --n) {
    const NodeId node(in.u64());
    members[node] = get_addresses(in);
  }
  txn::Decisions::Head head;
  head.cell = in.u32();
  head.incarnations.resize(get_count(in, ok));
  for (std::uint32_t& incarnation : head.incarnations) incarnation = in.u32();
  head.grace_ms = in.u64();
  head.horizon_ms = in.u64();
  head.time_ms = in.u64();
  head.finished_count = in.u64();
  head.resources.resize(get_count(in, ok));
  for (std::string& resource : head.resources) resource = in.bytes();
  for (std::size_t n = get_count(in, ok); n > 0; --n) {
    const txn::Xid xid = get_xid(in);
    auto& words = head.forced[xid];
    for (std::size_t m = get_count(in, ok); m > 0; --m) words.push_back(get_forced(in, ok));
  }
  if (!ok || !in.at_end()) return false;
  resources_ = head.resources.size();
  machine_->restore(std::move(members));
  machine_->restoring().restore(std::move(head));
  has_head_ = true;
  return true;
}

bool SnapshotReader::take_resets(std::string_view piece) {
  ByteReader in(piece);
  while (in.left() > 0) {
    const Term before(in.u64());
    const std::uint64_t at_ms = in.u64();
    const std::uint64_t horizon_ms = in.u64();
    if (!in.ok()) return false;
    machine_->restoring().restore(txn::TimeReset{before, at_ms, horizon_ms});
  }
  return true;
}

bool SnapshotReader::take_decisions(std::string_view piece) {
  ByteReader in(piece);
  bool ok = true;
  while (ok && in.left() > 0) {
    txn::Decision decision = get_decision(in, ok);
    for (const txn::DecidedBranch& branch : decision.branches)
      ok = ok && static_cast<std::size_t>(branch.resource) < resources_;
    ok = ok && in.ok() && machine_->decisions().find(decision.xid) == nullptr;
    if (ok) machine_->restoring().restore(std::move(decision));
  }
  return ok && in.ok();
}

bool SnapshotReader::take_bits(std::string_view piece) {
  ByteReader in(piece);
  while (in.left() > 0) {
    const txn::CommittedBits::Chunk chunk = get_chunk(in);
    if (!in.ok()) return false;
    machine_->restoring().restore(chunk);
  }
  return in.ok();
}

bool SnapshotReader::take_sagas(std::string_view piece) {
  ByteReader in(piece);
  while (in.left() > 0) {
    std::optional<sagas::Sagas::Running> running = get_running(in);
    const bool runs = running && !running->saga.has_ended();
    if (!runs || !machine_->restore(*std::move(running))) return false;
  }
  return in.ok();
}

std::unique_ptr<Machine> SnapshotReader::finish() {
  VOW_CHECK(has_head_, "a snapshot without a head");
  machine_->restoring().restored();
  return std::move(machine_);
}

}  // namespace vow::machine
