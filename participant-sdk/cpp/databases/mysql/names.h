// Server-side names of a branch: its XA transaction ID and the named lock that its session holds.
//
// The lock serves two purposes. While it is held, a session is running or finishing the branch. And a session
// that acquires it knows that the previous holder has terminated, because the server releases a session's
// locks only after rolling back or detaching its branch. InnoDB releases the branch slightly later; see
// release.h.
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
// Returns `id` with a hash of the server's identity in the upper 12 bits of its nonce. Any process can then
// tell whether a server that lacks the branch is the one that prepared it.
[[nodiscard]] preparation with_server_tag(preparation id, const ServerInfo& server);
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
