// When a prepared branch can be ended by its name, after the session that prepared it has ended.
//
// When a session ends, its prepared branch is released in three steps: first XA COMMIT in other sessions
// finds the name, then the lock of the branch is free, and then InnoDB lets go of the work. XA COMMIT and XA
// ROLLBACK before the last step report success but have no effect: the work stays prepared, its rows stay
// locked, and nobody can end it until the server restarts. In MariaDB 10.11 this happened to one to five
// branches of a hundred if somebody was waiting for their locks.
//
// The server does not tell when the last step is done. It follows the second one within microseconds. If the
// server's thread had to wait for a processor, it took more than a millisecond once in a thousand times, and
// never ten. So a branch is ended only a whole second after its lock was seen free. The locks of all prepared
// branches are checked together: a process that leaves many branches behind costs one such wait, not one for
// each branch.
#pragma once

#include "participant-sdk/databases/mysql/branch_ages.h"
#include "participant-sdk/databases/mysql/session.h"

namespace vow::mysql {

// Returns once InnoDB has let go of `which`. The session `on` must have the lock of that branch. `free` records when each
// branch's lock was first seen free. If another session turns out to hold the branch, the caller removes it from `free`.
void wait_for_release(session& on, const preparation& which, sightings& free);

}  // namespace vow::mysql
