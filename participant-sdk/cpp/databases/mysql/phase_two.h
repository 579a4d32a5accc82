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

#include "participant-sdk/cpp/databases/mysql/server.h"

#include "vow/branch.h"
#include "vow/error.h"

namespace vow::mysql {

enum class XaDecision : std::uint8_t { commit, rollback };
// Returns "XA COMMIT" or "XA ROLLBACK".
[[nodiscard]] std::string xa_statement(XaDecision decision);

// Finishes the branch. Waits up to options::release_timeout for a session that still holds it, plus one
// second (see release.h). `prepared_on` identifies the server that prepared the branch; if empty, only the
// tag in the nonce does (names.h).
void finish_by_name(Server& owner, const preparation& id, XaDecision decision,
                    const std::string& prepared_on = {});

// Returns true if XA RECOVER lists the branch, whether or not a session holds it.
[[nodiscard]] bool is_listed(Session& conn, const preparation& id);

}  // namespace vow::mysql
