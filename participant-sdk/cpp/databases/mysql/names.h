// Server-side names of a branch: its XA transaction ID and, on MariaDB, the named lock that its session holds
// from the prepare on. A session that acquires the lock knows that the previous holder has finished the
// branch or terminated; see phase_two.cc.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "participant-sdk/cpp/databases/mysql/session.h"

#include "vow/branch.h"

namespace vow::mysql {

// XA formatID that distinguishes Vow's transactions from others: "vow" in ASCII.
inline constexpr long format_id = 0x766f77;

// Returns the ID in XA syntax. Throws if it is malformed; valid ones need no escaping.
[[nodiscard]] std::string xa_name(const preparation& id);
// Returns "XA COMMIT" or "XA ROLLBACK".
[[nodiscard]] std::string xa_statement(bool is_commit);
// Returns the lock name shared by all preparations of a branch: at most 55 characters (MySQL allows 64).
[[nodiscard]] std::string lock_name(const preparation& id);

// Acquires a named lock, held until it is released or the session ends. Returns false if another session
// still holds it after `wait`.
[[nodiscard]] bool acquire_lock(Session& conn, const std::string& name, std::chrono::milliseconds wait);
void release_lock(Session& conn, const std::string& name);
// Returns the ID of the session that holds the lock, or an empty string if it is free.
[[nodiscard]] std::string lock_holder(Session& conn, const std::string& name);

// Returns all of Vow's prepared branches on the server, including those still attached to a session.
[[nodiscard]] std::vector<preparation> list_prepared_branches(Session& conn);

}  // namespace vow::mysql
