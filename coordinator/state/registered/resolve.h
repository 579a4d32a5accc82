// Determines the status of a registered transaction from the replicated state alone. The first match applies.
//
//    condition                                                    status
//    the cluster id is not known yet (a member that just joined)  not_leader
//    another cluster                                              wrong_cluster
//    a concluded entry, even beyond the horizon                   committing, committed, rolling_back or
//                                                                 rolled_back
//    an entry that was open in a restored backup                  in_doubt
//    an open entry                                                open on the leader, otherwise not_leader
//    an admin has forced the outcome                              committed or rolled_back
//    the epoch is known, and the committed bit exists             committed
//    a follower in the xid's term, or the xid's term is higher    not_leader
//    the epoch is unknown, or its term was truncated              history_lost
//    the deadline is before the horizon, or the term has expired  forgotten
//    the term is below that of the last applied entry             rolled_back
//    the replicated time has reached the deadline                 rolled_back
//    otherwise                                                    invalid
//
// See "Registered transactions" in docs/protocol.md.
#pragma once

#include <cstdint>
#include <optional>

#include "coordinator/state/registered/table.h"

namespace vow::registered {

enum class Status : std::uint8_t {
  open,  // possibly past its deadline, until a Conclude is applied
  committing,
  committed,
  rolling_back,
  rolled_back,
  in_doubt,
  history_lost,
  forgotten,
  invalid,  // not opened yet
  wrong_cluster,
  not_leader,
};

struct Resolution {
  Status status = Status::not_leader;
  txn::Reason reason = txn::Reason::none;    // of the conclusion, while it is retained
  const Transaction* transaction = nullptr;  // the unfinished entry; the next command invalidates it
  std::optional<Finished> finished{};        // the finished entry, while it is retained

  [[nodiscard]] bool is_commit() const { return status == Status::committing || status == Status::committed; }
  [[nodiscard]] bool is_rollback() const {
    return status == Status::rolling_back || status == Status::rolled_back;
  }
};

// `is_leader` states that this node leads the term `last_applied`.
[[nodiscard]] Resolution resolve(const txn::Xid& xid, const Table& table, const txn::Decisions& decisions,
                                 Term last_applied, bool is_leader);

// Returns the response to an outcome query for the transaction, or for one of its preparations of protocol
// `vow`. `Response::unfinished` is zero, because the progress of phase two is not replicated.
[[nodiscard]] txn::Response to_response(const txn::Xid& xid, const Resolution& resolution,
                                        const std::optional<txn::Preparation>& preparation,
                                        const txn::Decisions& decisions);

}  // namespace vow::registered
