// Helpers for the tests in this directory.
#pragma once

#include <string>

#include "tests/sim/coordinator/outcome_checker.h"

namespace vow::sim::coordinator::test {

inline constexpr machine::Bootstrap identity{.cluster_id = 7, .incarnation = 3};
inline constexpr Term term{5};

inline txn::Xid xid_of(std::uint32_t sequence = 1) {
  txn::Xid xid;
  xid.cluster_id = identity.cluster_id;
  xid.epoch = identity.incarnation;
  xid.term = static_cast<std::uint32_t>(term.value());
  xid.begin_ms = 1'700'000'000'000;
  xid.timeout_s = 10;
  xid.session = 1;
  xid.sequence = sequence;
  return xid;
}

inline txn::Preparation preparation(const std::string& branch, std::uint64_t nonce = 1) {
  return {*txn::BranchName::parse(branch), txn::Nonce(nonce)};
}
inline BranchKey key_of(const std::string& branch, std::uint64_t nonce = 1) {
  return {xid_of(), preparation(branch, nonce)};
}

inline std::string decide(const txn::Xid& xid, const std::vector<txn::Preparation>& preparations) {
  txn::Decide decide{.timestamp_ms = xid.begin_ms, .xid = xid, .branches = {}};
  for (const txn::Preparation& preparation_id : preparations)
    decide.branches.push_back({preparation_id, "r"});
  return machine::encode(machine::Decide{decide});
}

}  // namespace vow::sim::coordinator::test
