#include "coordinator/state/txn/decision_table.h"

#include <cstring>
#include <string_view>

#include "coordinator/state/txn/packing.h"

namespace vow::txn {
namespace {

// A record is the finish order in eight bytes, followed by varints: the fields of the xid, the time from its
// begin to the decision, and for each branch the size of its name with the `forced` flag, the name, the nonce
// and the resource.
constexpr std::size_t finish_order_bytes = sizeof(std::uint64_t);

std::string_view pack_decision(const Decision& decision, std::string& out) {
  out.assign(reinterpret_cast<const char*>(&decision.finish_order), finish_order_bytes);
  put_xid(out, decision.xid);
  put_varint(out, decision.decided_ms - decision.xid.begin_ms);  // wraps around if the begin time is later

  for (const DecidedBranch& branch : decision.branches) {
    const std::string_view name = branch.preparation.branch.view();
    put_varint(out, name.size() * 2 + (branch.forced ? 1 : 0));
    out.append(name);
    put_varint(out, branch.preparation.nonce.value());
    put_varint(out, static_cast<std::uint64_t>(branch.resource_index));
  }
  return out;
}

std::optional<Decision> unpack_decision(std::string_view record) {
  std::optional<Decision> decision;
  if (record.empty()) return decision;

  decision.emplace();
  std::memcpy(&decision->finish_order, record.data(), finish_order_bytes);
  const char* in = record.data() + finish_order_bytes;
  decision->xid = take_xid(in);
  decision->decided_ms = decision->xid.begin_ms + take_varint(in);

  while (in != record.data() + record.size()) {
    const std::uint64_t size_and_flag = take_varint(in);
    const std::size_t name_size = size_and_flag / 2;
    const bool forced = size_and_flag % 2 == 1;
    const BranchName name = BranchName::parse({in, name_size}).value_or(BranchName());
    in += name_size;
    const Nonce nonce(take_varint(in));
    const auto resource = static_cast<ResourceNumber>(take_varint(in));
    decision->branches.push_back({{name, nonce}, resource, forced});
  }
  return decision;
}

}  // namespace

std::optional<Decision> DecisionTable::Frozen::at(std::size_t slot) const {
  return unpack_decision(records_.at(slot));
}

std::optional<Decision> DecisionTable::at(std::size_t slot) const {
  return unpack_decision(records_.view().at(slot));
}

DecisionTable::Slot DecisionTable::insert(const Decision& decision) {
  const Slot slot = records_.insert(pack_decision(decision, buffer_));
  index_.insert(std::hash<Xid>{}(decision.xid), slot);
  return slot;
}

void DecisionTable::update(Slot slot, const Decision& decision) {
  records_.assign(slot, pack_decision(decision, buffer_));
}

void DecisionTable::set_finish_order(Slot slot, std::uint64_t order) {
  std::memcpy(records_.edit(slot), &order, finish_order_bytes);
}

bool DecisionTable::is_finished(Slot slot) const {
  // The finish order, which starts the record, is zero until the decision is finished.
  return records_.view().at(slot).find_first_not_of('\0') < finish_order_bytes;
}

void DecisionTable::erase(Slot slot, const Xid& xid) {
  index_.erase(std::hash<Xid>{}(xid), slot);
  records_.assign(slot, {});
}

DecisionTable::Slot DecisionTable::find(const Xid& xid) const {
  return index_.find(std::hash<Xid>{}(xid), [&](Slot slot) {
    const char* in = records_.view().at(slot).data() + finish_order_bytes;
    return take_xid(in) == xid;
  });
}

}  // namespace vow::txn
