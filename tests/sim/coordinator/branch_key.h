// The identifier of a prepared branch in a database: one preparation of one branch of a transaction.
#pragma once

#include <compare>
#include <string>

#include <fmt/format.h>

#include "common/types/branch.h"
#include "common/types/xid.h"

namespace vow::sim::coordinator {

struct BranchKey {
  txn::Xid xid;
  txn::Preparation preparation;

  bool operator==(const BranchKey&) const = default;
  auto operator<=>(const BranchKey&) const = default;
};

// Return short names for traces, which are unique within a run.
[[nodiscard]] inline std::string brief(const txn::Xid& xid) {
  return fmt::format("t{}.s{}.{}", xid.term, xid.session, xid.sequence);
}
[[nodiscard]] inline std::string brief(const BranchKey& key) {
  return fmt::format("{}/{}#{}", brief(key.xid), key.preparation.branch.view(),
                     key.preparation.nonce.value());
}

}  // namespace vow::sim::coordinator
