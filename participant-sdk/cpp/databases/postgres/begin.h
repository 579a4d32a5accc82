// Begins a transaction and detects a duplicate of the branch in one round trip.
//
// A duplicate request must neither repeat the work nor block on the original's locks. A session that runs a
// retryable branch holds an advisory lock named after the branch, and the prepared transaction inherits that
// lock. A request first tries the lock and then looks for a prepared transaction. If it gets the lock, no
// other request is running. Otherwise the branch is either prepared or still running elsewhere. The lookup is
// done in both cases, because not every preparation takes the lock: the initiator's own branches cannot be
// duplicated.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "participant-sdk/cpp/databases/postgres/session.h"
#include "participant-sdk/cpp/databases/sql/pool.h"

#include "vow/branch.h"

namespace vow::postgres {

class Server;

struct BeginOptions {
  std::chrono::milliseconds lock_timeout;
  bool may_be_repeated = false;  // throw on a duplicate
  bool takes_txid = false;       // assign a transaction ID instead of setting the marker
};

// Begins the transaction on `conn`. Returns its ID if `takes_txid` is set.
std::optional<std::int64_t> begin_transaction(Server& owner, sql::Pool<Session>::Lease& conn,
                                              const preparation& id, const BeginOptions& opts);

// Rolls back the transaction and returns the session to the pool.
void rollback_and_release(sql::Pool<Session>::Lease& conn) noexcept;

// Name of a transaction-local setting. It disappears if the application ends the transaction itself.
inline constexpr const char* marker_setting = "vow.branch";

// Returns an SQL condition on a row of pg_locks that holds for all locks except the branch's advisory lock.
[[nodiscard]] std::string is_other_lock(const preparation& id);

}  // namespace vow::postgres
