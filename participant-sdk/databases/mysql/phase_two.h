// Commits or rolls back a prepared branch by name, from a connection that did not prepare it. This is needed
// after a process, connection or server fails, and on servers that detach branches at prepare.
//
//    XA COMMIT result     In XA RECOVER   Meaning
//    success              -               committed now
//    XAER_NOTA            yes             still attached to a live session; retry later
//    XAER_NOTA            no              already finished, if this is the server that prepared it
//    XA_RBROLLBACK        -               it wrote nothing: when the session of a branch that only took
//                                         locks ends, MariaDB keeps the name but drops the locks
//    connection lost      -               unknown; retry later, since all of this is idempotent
#pragma once

#include <cstdint>
#include <string>

#include "participant-sdk/databases/mysql/server.h"

#include "vow/branch.h"
#include "vow/error.h"

namespace vow::mysql {

enum class ending : std::uint8_t { commit, rollback };
// Returns "XA COMMIT" or "XA ROLLBACK".
[[nodiscard]] std::string verb(ending how);

// Finishes the branch. Waits up to options::release_timeout for a session that still holds it, plus one
// second (see release.h). `prepared_on` identifies the server that prepared the branch; if empty, the first
// server that `owner` connected to is assumed.
void end_by_name(server& at, const preparation& which, ending how, const std::string& prepared_on = {});

// Returns the error for a failed phase two. If the connection was lost, the branch may be finished.
[[nodiscard]] error not_ended(const sql::problem& why, const preparation& which, ending how);

// Returns true if XA RECOVER lists the branch, whether or not a session holds it.
[[nodiscard]] bool is_listed(session& on, const preparation& which);

}  // namespace vow::mysql
