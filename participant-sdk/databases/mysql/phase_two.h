// Ends a prepared branch by its name, from a connection that has not prepared it. This is needed after its
// process, its connection or its server is gone, and always on a server that detaches branches at prepare.
//
//   XA COMMIT says     the name is listed in XA RECOVER    so
//   done               -                                   it is committed, now
//   unknown (NOTA)     yes                                 a living session holds it: later, or there
//   unknown (NOTA)     no                                  it was ended before, if this is the server that
//                                                          prepared it
//   rolled back (1402) -                                   it had written nothing: MariaDB keeps the name,
//                                                          but not the locks, of a branch that only locked
//                                                          and whose session ended
//   lost               -                                   not known: later. All of this can be repeated
#pragma once

#include <cstdint>
#include <string>

#include "participant-sdk/databases/mysql/server.h"

#include "vow/branch.h"
#include "vow/error.h"

namespace vow::mysql {

enum class ending : std::uint8_t { commit, rollback };
// "XA COMMIT"
[[nodiscard]] std::string verb(ending how);

// Waits at most options.release_wait for a session that still has the branch, and a second more (release.h).
// `prepared_on` is the identity of the server where the branch was prepared. If it is empty, it is not known;
// then that of the server which `at` saw first is taken.
void end_by_name(server& at, const preparation& which, ending how, const std::string& prepared_on = {});

// If the connection was lost, the error does not tell whether the branch has ended.
[[nodiscard]] error not_ended(const sql::problem& why, const preparation& which, ending how);

// Whether it is prepared in the server, whoever holds it.
[[nodiscard]] bool is_listed(session& on, const preparation& which);

}  // namespace vow::mysql
