// Begins a transaction in one round trip, which also tells whether the same branch exists already.
//
// A request that comes twice must neither do its work twice nor wait for its own locks. The session that works on a
// branch which may be repeated holds an advisory lock named after the branch, and the prepared transaction inherits
// that lock. So a request first tries to get the lock, and then looks for a prepared name. If it gets the lock,
// nobody else is at work. If not, it finds the prepared name, or another request is still at work. The name is looked
// for in both cases, since not every preparation had the lock. What the initiator does itself cannot come twice, and
// needs none.
//
// A second lock is named after the request. If the server crashes in PREPARE, a repetition may get the same transaction number,
// and so the same name (nonce.h). This lock tells whose preparation that is.
#pragma once

#include <chrono>
#include <string>

#include "participant-sdk/databases/postgres/session.h"
#include "participant-sdk/databases/sql/pool.h"

#include "vow/branch.h"

namespace vow::postgres {

class server;

// `on` is then inside its transaction. Throws if the branch may be repeated and is there already, or is being worked on.
void begin_on(server& in, sql::pool<session>::lease& on, const preparation& as,
              std::chrono::milliseconds lock_timeout, bool may_be_repeated);

// Ends the transaction, and gives the session back as new.
void roll_back(sql::pool<session>::lease& on) noexcept;

// The name of a setting that is gone if the work has ended its transaction by itself.
inline constexpr const char* mark = "vow.branch";

// SQL conditions, for a branch that was begun `as`. The first is about a row of pg_locks: it is neither of these locks.
[[nodiscard]] std::string is_other_lock(const preparation& as);
[[nodiscard]] std::string request_has_its_lock(const preparation& as);

}  // namespace vow::postgres
