#include "coordinator/state/txn/decision_table.h"

#include <cstring>
#include <string_view>
#include <tuple>

namespace vow::txn {
namespace {

// A record is the finish order in eight bytes, followed by varints: the fields of the xid, the time from its begin to the
// decision, and for each branch the size of its name with the `forced` flag, the name, the nonce and the resource.
constexpr std::size_t finish_order_bytes = sizeof(std::uint64_t);

void put_varint(std::string& out, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7) out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}

std::uint64_t take_varint(const char*& in) {
  std::uint64_t value = 0;
  for (unsigned shift = 0;; shift += 7) {
    const auto byte = static_cast<unsigned char>(*in++);
    value |= std::uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) return value;
  }
}

// Returns references to all fields of an xid.
auto xid_fields(auto& xid) {
  auto& [a, b, c, d, e, f, g] = xid;
  return std::tie(a, b, c, d, e, f, g);
}

Xid take_xid(const char*& in) {
  Xid xid;
  std::apply([&]<class... T>(T&... field) { ((field = static_cast<T>(take_varint(in))), ...); },
             xid_fields(xid));
  return xid;
}

std::string_view pack_decision(const Decision& decision, std::string& out) {
  out.assign(reinterpret_cast<const char*>(&decision.finish_order), finish_order_bytes);
  std::apply([&](auto... field) { (put_varint(out, field), ...); }, xid_fields(decision.xid));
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
  std::memcpy(&decision.emplace().finish_order, record.data(), finish_order_bytes);
  const char* in = record.data() + finish_order_bytes;
  decision->xid = take_xid(in);
  decision->decided_ms = decision->xid.begin_ms + take_varint(in);
  while (in != record.data() + record.size()) {
    const std::uint64_t head = take_varint(in);
    const BranchName name = BranchName::parse({in, head / 2}).value_or(BranchName());
    in += head / 2;
    const Nonce nonce(take_varint(in));
    decision->branches.push_back(
        {{name, nonce}, static_cast<ResourceNumber>(take_varint(in)), head % 2 == 1});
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
