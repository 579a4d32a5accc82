#include "coordinator/state/registered/finished_table.h"

#include <algorithm>
#include <bit>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "coordinator/state/txn/packing.h"

namespace vow::registered {
namespace {

using txn::put_varint;
using txn::take_varint;

void put_text(std::string& out, std::string_view text) {
  put_varint(out, text.size());
  out.append(text);
}

std::string_view take_text(const char*& in) {
  const std::size_t size = take_varint(in);
  const std::string_view text(in, size);
  in += size;
  return text;
}

std::string pack_finished(const Finished& entry) {
  const Conclusion& conclusion = entry.conclusion;
  std::string out;
  txn::put_xid(out, entry.xid);
  put_varint(out, entry.finish_order);
  put_varint(out, static_cast<std::uint64_t>(conclusion.reason) * 2 + (entry.committed ? 1u : 0u));
  put_varint(out, conclusion.time_ms - entry.xid.begin_ms);  // wraps around if the begin time is later
  put_text(out, entry.principal);
  put_text(out, entry.application);
  put_text(out, conclusion.message);

  put_varint(out, entry.branch_ids.size());
  for (const std::uint64_t id : entry.branch_ids) put_varint(out, id);

  put_varint(out, entry.preparations.size());
  for (const txn::Preparation& preparation : entry.preparations) {
    put_text(out, preparation.branch.view());
    put_varint(out, preparation.nonce.value());
  }

  // The forced branches need no count, because they extend to the end of the record.
  for (const Force& force : conclusion.forced) {
    put_varint(out, force.timestamp_ms);
    put_varint(out, force.branch_id);
    put_varint(out, force.committed ? 1u : 0u);
    put_text(out, force.operator_name);
    put_text(out, force.reason);
  }
  return out;
}

std::optional<Finished> unpack_finished(std::string_view record) {
  if (record.empty()) return std::nullopt;

  const char* in = record.data();
  Finished entry;
  Conclusion& conclusion = entry.conclusion;
  entry.xid = txn::take_xid(in);
  entry.finish_order = take_varint(in);
  const std::uint64_t outcome = take_varint(in);
  entry.committed = outcome % 2 == 1;
  conclusion.reason = static_cast<txn::Reason>(outcome / 2);
  conclusion.time_ms = entry.xid.begin_ms + take_varint(in);
  entry.principal = take_text(in);
  entry.application = take_text(in);
  conclusion.message = take_text(in);

  entry.branch_ids.resize(take_varint(in));
  for (std::uint64_t& id : entry.branch_ids) id = take_varint(in);

  entry.preparations.resize(take_varint(in));
  for (txn::Preparation& preparation : entry.preparations) {
    preparation.branch = txn::BranchName::parse(take_text(in)).value_or(txn::BranchName());
    preparation.nonce = txn::Nonce(take_varint(in));
  }

  while (in != record.data() + record.size()) {
    Force& force = conclusion.forced.emplace_back();
    force.xid = entry.xid;
    force.timestamp_ms = take_varint(in);
    force.branch_id = take_varint(in);
    force.committed = take_varint(in) == 1;
    force.operator_name = take_text(in);
    force.reason = take_text(in);
  }
  return entry;
}

}  // namespace

std::optional<Finished> FinishedTable::Frozen::at(std::size_t slot) const {
  return unpack_finished(records_.at(slot));
}

std::optional<Finished> FinishedTable::at(std::size_t slot) const {
  return unpack_finished(records_.view().at(slot));
}

std::size_t FinishedTable::bytes(std::size_t slot) const {
  return txn::PackedArray::bytes_for(records_.view().at(slot).size()) + SlotIndex::entry_bytes +
         txn::DropQueue::entry_bytes;
}

FinishedTable::Slot FinishedTable::slot_of(const txn::Xid& xid) const {
  return index_.find(std::hash<txn::Xid>{}(xid), [&](Slot slot) {
    const char* in = records_.view().at(slot).data();
    return txn::take_xid(in) == xid;
  });
}

// Each distinct second costs memory that is charged to no account. Rounding up by less than 1% of the timeout
// limits their number to about 1,500, whichever timeouts the clients choose.
std::uint64_t FinishedTable::drop_second_of(const txn::Xid& xid, const txn::Decisions& decisions) {
  const std::uint64_t step = std::bit_floor(std::max<std::uint64_t>(xid.timeout_s / 128, 1));
  return (decisions.drop_second(xid) + step - 1) / step * step;
}

std::size_t FinishedTable::insert(const Finished& entry, std::uint64_t drop_second) {
  const Slot slot = records_.insert(pack_finished(entry));
  index_.insert(std::hash<txn::Xid>{}(entry.xid), slot);
  drop_queue_.push(drop_second, slot);
  return bytes(slot);
}

std::optional<std::pair<Finished, std::size_t>> FinishedTable::pop_due(std::uint64_t now_ms) {
  const std::optional<Slot> slot = drop_queue_.pop_due(now_ms);
  if (!slot) return std::nullopt;

  std::pair<Finished, std::size_t> dropped(at(*slot).value(), bytes(*slot));
  index_.erase(std::hash<txn::Xid>{}(dropped.first.xid), *slot);
  records_.assign(*slot, {});
  return dropped;
}

void FinishedTable::reschedule(const txn::Decisions& decisions) {
  std::vector<std::tuple<std::uint64_t, std::uint64_t, Slot>> schedule;
  schedule.reserve(size());
  for (Slot slot = 0; slot < slots(); ++slot) {
    if (const std::optional<Finished> entry = at(slot))
      schedule.emplace_back(entry->finish_order, drop_second_of(entry->xid, decisions), slot);
  }
  std::ranges::sort(schedule);

  drop_queue_ = {};
  for (const auto& [order, second, slot] : schedule) drop_queue_.push(second, slot);
}

}  // namespace vow::registered
