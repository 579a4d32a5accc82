// The limits that the leader's table applies to new transactions, branches and tombstones.
#include <algorithm>

#include "common/base/fair_share.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::txn {
namespace {

// Returns the memory of the transactions of a session or principal.
std::size_t table_bytes(const auto& counts) {
  return (counts.undecided + counts.committing) * weight_bytes + counts.tombstones * rolled_back_weight_bytes;
}

}  // namespace

std::size_t PrincipalCounts::bytes() const { return table_bytes(*this) + decision_bytes; }

std::size_t OpenTransactions::bytes() const {
  constexpr std::size_t map_entry_bytes = 80;

  // A tombstone is as large as an open transaction until its branches have confirmed.
  const std::size_t rolling_back = total_.tombstones - rolled_back_weight_;
  const std::size_t transactions =
      table_bytes(total_) + rolling_back * (weight_bytes - rolled_back_weight_bytes);

  const std::size_t deadlines = bucket_entries_ * 2 * sizeof(SlotIndex::Slot);
  const std::size_t sessions = (sessions_.size() + abort_watermarks_ms_.size()) * map_entry_bytes;
  return transactions + deadlines + sessions;
}

std::optional<Response> OpenTransactions::check_admission(const Xid& xid, std::uint64_t now_ms) const {
  if (xid.timeout_s > options_.max_timeout_s) return Response{Verdict::invalid, Reason::timeout_too_long};
  if (const auto rejection = this->reject_if_not_issued(xid, now_ms)) return rejection;

  // Check the shares of the session and its principal: of undecided transactions, of commits that await
  // confirmation, of tombstones, and of memory.
  const SessionCounts session = counts_of(xid);
  if (has_too_many_undecided(session)) return Response{Verdict::overloaded, Reason::too_many_open};

  const std::size_t max_committing =
      session_share(total_.committing, options_.max_undelivered, sessions_.size());
  if (session.committing >= max_committing ||
      exceeds_share(session.principal, &PrincipalCounts::committing, options_.max_undelivered))
    return Response{Verdict::overloaded, Reason::too_many_undelivered};

  // Count only half of the principal's tombstones, so that watermarks take effect before any transaction is
  // rejected. Watermarks cannot remove the tombstones that await a confirmation, so this check bounds those.
  if (session.principal != nullptr &&
      !is_within_share(session.principal->tombstones / 2, total_.tombstones, options_.max_tombstones))
    return Response{Verdict::overloaded, Reason::too_many_tombstones};

  const std::size_t session_bytes = decisions_.session_bytes(xid) + table_bytes(session);
  if (quotas_ != nullptr && !quotas_->admits_transaction(xid.session, session_bytes, sessions_.size()))
    return Response{Verdict::overloaded, Reason::state_quota_full};
  return std::nullopt;
}

bool OpenTransactions::exceeds_share(const PrincipalCounts* principal, std::size_t PrincipalCounts::* kind,
                                     std::size_t max) const {
  return principal != nullptr && principal->*kind > 0 &&
         !is_within_share(principal->*kind, total_.*kind, max);
}

bool OpenTransactions::has_too_many_undecided(const SessionCounts& session) const {
  return session.undecided >= session_share(total_.undecided, options_.max_open, sessions_.size()) ||
         exceeds_share(session.principal, &PrincipalCounts::undecided, options_.max_open);
}

std::optional<Response> OpenTransactions::admit_branch(const Xid& xid, Transaction& transaction) {
  if (transaction.branches.size() >= options_.max_branches)
    return Response{Verdict::invalid, Reason::too_many_branches};

  // The quotas apply only to a branch that increases the weight.
  if (transaction.branches.size() < transaction.weight * branches_per_weight) return std::nullopt;
  if (has_too_many_undecided(counts_of(xid))) return Response{Verdict::overloaded, Reason::too_many_open};
  if (is_exhausted()) return Response{Verdict::overloaded, Reason::state_quota_full};

  increment_counts(xid, transaction.state, transaction.weight + 1);
  decrement_counts(xid, transaction.state, transaction.weight);
  ++transaction.weight;
  return std::nullopt;
}

std::size_t OpenTransactions::max_session_tombstones() const {
  return session_share(total_.tombstones, options_.max_tombstones, sessions_.size());
}

bool OpenTransactions::has_too_many_tombstones(const PrincipalCounts* principal) const {
  return exceeds_share(principal, &PrincipalCounts::tombstones, options_.max_tombstones);
}

bool OpenTransactions::needs_watermark(const SessionCounts& session) const {
  return (session.tombstones > 0 && session.tombstones >= max_session_tombstones()) ||
         has_too_many_tombstones(session.principal) || is_exhausted();
}

std::optional<Response> OpenTransactions::check_admission(const std::string& resource) const {
  const ResourceNames& resources = decisions_.resources();
  if (resources.size() >= options_.max_resources && !resources.contains(resource))
    return Response{Verdict::overloaded, Reason::too_many_resources};
  return std::nullopt;
}

// Two branches with the same new name count twice. The overestimate matters only near the limit.
bool OpenTransactions::exceeds_resource_limit(const Transaction& transaction) const {
  const ResourceNames& resources = decisions_.resources();
  const std::size_t used = resources.size() + pending_names_.size();
  if (used + transaction.branches.size() <= options_.max_resources) return false;

  const auto added = std::ranges::count_if(transaction.branches, [&](const OpenBranch& branch) {
    return !resources.contains(branch.resource) && !pending_names_.contains(branch.resource);
  });
  return added > 0 && used + static_cast<std::size_t>(added) > options_.max_resources;
}

}  // namespace vow::txn
