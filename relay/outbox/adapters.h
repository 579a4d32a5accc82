// The relay's statements for SQLite (docs/internals/relay.md). They run on the process's one connection, between
// branches.
#pragma once

#include <memory>
#include <stop_token>

#include "participant-sdk/cpp/databases/sqlite/database.h"
#include "relay/outbox/outbox.h"

namespace vow::sqlite {

// `stop` ends a wait for the connection. `db` must outlive the result.
[[nodiscard]] std::shared_ptr<sql::Outbox> make_outbox(Database& db, const std::stop_token& stop);

}  // namespace vow::sqlite
