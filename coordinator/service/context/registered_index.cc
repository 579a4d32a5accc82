#include "coordinator/service/context/registered_index.h"

#include "common/base/checksum.h"
#include "coordinator/service/types/routes.h"
#include "coordinator/state/txn/commit_index.h"

namespace vow::services {
namespace {

bool may_be_covered_by_hold(const registered::Register& branch) {
  if (branch.preparation) return txn::CommitIndex::includes(branch.preparation->branch);
  return branch.protocol == registered::Protocol::xa;
}

}  // namespace

std::string seata_database(std::string_view resource) {
  return display_resource(resource.substr(0, resource.find('?')));
}

RegisteredIndex::Key RegisteredIndex::key_of(std::string_view resource) {
  return checksum(seata_database(resource), keyed_hash(0));
}

void RegisteredIndex::add(const registered::Register& branch) {
  if (may_be_covered_by_hold(branch)) entries_.emplace(key_of(branch.resource), branch.xid);
}

void RegisteredIndex::add(const registered::Transaction& entry) {
  for (const registered::Branch& branch : entry.branches) add(branch);
}

void RegisteredIndex::remove(const registered::Transaction& entry) {
  for (const registered::Branch& branch : entry.branches) {
    if (may_be_covered_by_hold(branch)) entries_.erase(std::pair(key_of(branch.resource), branch.xid));
  }
}

std::optional<txn::Xid> RegisteredIndex::next(Key key, const txn::Xid& after) const {
  const auto found = entries_.upper_bound({key, after});
  if (found == entries_.end() || found->first != key) return std::nullopt;
  return found->second;
}

}  // namespace vow::services
