// Determines the status of a native transaction. Every request for one starts with resolve().
//
//    condition                                                    status
//    the cluster id is not known yet (a member that just joined)  not_leader
//    another cluster                                              wrong_cluster
//    a decision exists                                            committed
//    an admin has forced the outcome                              history_lost
//    the epoch is known, and the bit of a decision exists         committed
//    a follower in the xid's term, or the xid's term is higher    not_leader
//    the epoch is unknown, or its term was truncated              history_lost
//    the deadline is before the horizon, or the term has expired  forgotten
//    the term is below that of the last applied entry             rolled_back, permanently
//    leader of the xid's term: in the table                       open, deciding or rolling_back
//    leader of the xid's term: absent, below the abort watermark  below_watermark (rolled back)
//    leader of the xid's term: absent                             unseen
//
// See "Why an outcome never changes" in docs/protocol.md.
#pragma once

#include <cstdint>
#include <optional>

#include "coordinator/state/txn/decisions.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::txn {

enum class Status : std::uint8_t {
  wrong_cluster,
  committed,
  rolled_back,  // in an earlier term, which ended without a decision
  forgotten,
  history_lost,  // the outcome is unknown unless an admin has forced it
  open,          // State::open or State::preparing
  deciding,
  rolling_back,  // has a tombstone in this term, whether or not its branches have confirmed
  below_watermark,
  unseen,
  not_leader,
};

struct Resolution {
  Status status = Status::not_leader;
  std::optional<Decision> decision{};  // set if committed, unless the decision was compacted to a bit
};

// `leader` is this node's table if it is the leader and has applied an entry of its own term, or else null.
[[nodiscard]] Resolution resolve(const Xid& xid, const Decisions& decisions, Term last_applied,
                                 const OpenTransactions* leader);

// Returns a follower's response for a transaction or one of its preparations. Followers report only final
// outcomes.
[[nodiscard]] Response follower_response(const Xid& xid, const std::optional<Preparation>& preparation,
                                         const Decisions& decisions, Term last_applied);

}  // namespace vow::txn
