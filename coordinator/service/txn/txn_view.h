// Formats transactions for display, including what each is blocked on.
#pragma once

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/types/recent_transactions.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

// Formats a transaction in the leader's table.
[[nodiscard]] TransactionShown shown(const txn::Xid& xid, const txn::Transaction& transaction,
                                     const LeaderContext& leading);
// Formats a finished transaction from this node's cache.
[[nodiscard]] TransactionShown shown(const RecentTransactions::Ended& ended);
// Formats a transaction that is known only from the replicated state.
[[nodiscard]] TransactionShown shown(const txn::Decision& decision, const txn::ResourceNames& resources);
// Format log records: a commit decision, and a forced branch.
[[nodiscard]] TransactionShown shown(const txn::Decide& decide, const std::string& name);
[[nodiscard]] TransactionShown shown(const txn::Force& force);
// Formats a transaction of which only the outcome is known.
[[nodiscard]] TransactionShown shown(const txn::Xid& xid, const txn::Answer& answer);

[[nodiscard]] wire::Forced shown(const txn::Forced& forced);

// Formats a clock skew, e.g. "3.2 days ahead of".
[[nodiscard]] std::string distance(std::int64_t ahead_ms);

}  // namespace vow::services
