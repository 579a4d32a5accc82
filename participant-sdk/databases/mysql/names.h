// The names of a branch in the server: of its XA transaction, and of the lock that its session holds.
//
// The lock tells two things. While it is taken, a session works on the branch or ends it. And a session that
// gets the lock knows that the previous session has ended completely: a server releases the locks of a
// session only after it has rolled back or detached the session's branch. The storage engine lets go of the
// branch a moment later: see release.h.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "participant-sdk/databases/mysql/session.h"

#include "vow/branch.h"

namespace vow::mysql {

// Marks Vow's XA transactions in a server: "vow". Those of other programs have other numbers.
inline constexpr long format_id = 0x766f77;

// The name as XA statements take it. Throws if preparation::parse() refuses it; other names need no escaping.
[[nodiscard]] std::string xa_name(const preparation& of);
// The name is the same for each preparation of a branch. MySQL allows 64 characters; this has at most 55.
[[nodiscard]] std::string lock_name(const preparation& of);

// Takes the lock of that name, until it is released or the session ends. Returns false if another session
// still has the lock after `wait`.
[[nodiscard]] bool take_lock(session& on, const std::string& name, std::chrono::milliseconds wait);
void release_lock(session& on, const std::string& name);
// The number of the session that has the lock; empty: none.
[[nodiscard]] std::string lock_holder(session& on, const std::string& name);

// All branches of Vow that are prepared in the server, whether a session holds them or not.
[[nodiscard]] std::vector<preparation> prepared_in(session& on);

}  // namespace vow::mysql
