// A transaction as people are shown it, with one sentence on what it waits for.
#pragma once

#include "coordinator/service/context/leader_context.h"
#include "coordinator/service/types/recent_transactions.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

// One that is open, or whose end is being delivered.
[[nodiscard]] TransactionShown shown(const txn::Xid& xid, const txn::Transaction& transaction,
                                     const LeaderContext& leading);
// One that has ended, as this node remembers it.
[[nodiscard]] TransactionShown shown(const RecentTransactions::Ended& ended);
// One of which only the replicated state knows.
[[nodiscard]] TransactionShown shown(const txn::Decision& decision, const txn::ResourceNames& resources);
// As it is on record in the log: one that was committed at that moment, and what an operator did to a branch of one.
[[nodiscard]] TransactionShown shown(const txn::Decide& decide, const std::string& name);
[[nodiscard]] TransactionShown shown(const txn::Force& force);
// One of which only this answer is known.
[[nodiscard]] TransactionShown shown(const txn::Xid& xid, const txn::Answer& answer);

// What an operator said about a branch.
[[nodiscard]] wire::Forced shown(const txn::Forced& forced);

// "3.2 days ahead of": how one clock stands to another.
[[nodiscard]] std::string distance(std::int64_t ahead_ms);

}  // namespace vow::services
