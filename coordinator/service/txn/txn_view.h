// Formats transactions for display, including what each is blocked on.
#pragma once

#include "common/types/wire_states.h"
#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/types/recent_transactions.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

// Returns the state of a transaction whose outcome is this verdict.
[[nodiscard]] wire::TransactionState shown_state(txn::Verdict verdict);

// Formats a transaction in the leader's table.
[[nodiscard]] TransactionInfo to_info(const txn::Xid& xid, const txn::Transaction& transaction,
                                      const LeaderContext& leader);
// Formats a finished native transaction from this node's cache.
[[nodiscard]] TransactionInfo to_info(const RecentTransactions::Entry& ended);
// Formats a transaction that is known only from the replicated state.
[[nodiscard]] TransactionInfo to_info(const txn::Decision& decision, const txn::ResourceNames& resources);
// Format log records: a commit decision, and a forced branch.
[[nodiscard]] TransactionInfo to_info(const machine::Decide& decide);
[[nodiscard]] TransactionInfo to_info(const txn::ForceBranch& force);
[[nodiscard]] TransactionInfo to_info(const txn::ForceOutcome& force);
// Formats a transaction of which only the outcome is known.
[[nodiscard]] TransactionInfo to_info(const txn::Xid& xid, const txn::Response& response);

// Describes the branch that blocks a transaction, with the cause if it is known.
[[nodiscard]] std::string describe_blocking_branch(const BranchInfo& branch, std::string_view action,
                                                   bool is_served);

[[nodiscard]] wire::ForcedBranchInfo to_forced_info(const txn::ForceBranch& forced);

// Formats a clock skew, e.g. "3.2 days ahead of".
[[nodiscard]] std::string format_skew(std::int64_t ahead_ms);

}  // namespace vow::services
