// Determines when it is safe to finish a prepared branch by name after its session has ended.
//
// When a session ends, the server releases its prepared branch in three steps: the name becomes visible to XA
// COMMIT in other sessions, the branch's named lock is released, and InnoDB detaches the transaction. Before
// the last step, XA COMMIT and XA ROLLBACK report success but have no effect: the transaction stays prepared,
// its rows stay locked, and it cannot be finished until the server restarts. On MariaDB 10.11 this affected
// 1-5% of branches whose lock had a waiter.
//
// The last step cannot be observed. It normally follows the second within microseconds; under CPU contention
// it took over 1 ms in 0.1% of cases, and never 10 ms. A branch is therefore finished only one second after
// its lock was seen free. The locks of all prepared branches are checked together, so a process that orphans
// many branches costs only one wait.
#pragma once

#include "participant-sdk/cpp/databases/mysql/branch_ages.h"
#include "participant-sdk/cpp/databases/mysql/session.h"

namespace vow::mysql {

// Blocks until InnoDB has detached the branch. `conn` must hold the branch's lock. `unlocked_since` records
// when each lock was first seen free; the caller must remove a branch from it if another session turns out to
// hold that branch.
void wait_for_release(Session& conn, const preparation& id, BranchAges& unlocked_since);

}  // namespace vow::mysql
