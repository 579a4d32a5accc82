// Maps server and client library errors to vow::error, with one code for each distinct remedy.
#pragma once

#include <string>

#include "participant-sdk/cpp/databases/mysql/errors.h"

#include "vow/sql.h"

namespace vow::mysql {

// Error numbers of the server and the client library. Neither vendor's header defines all of them.
namespace code {
inline constexpr unsigned changed_since_read = 1020;  // MariaDB
inline constexpr unsigned too_many_connections = 1040;
inline constexpr unsigned unknown_table = 1051;  // in DROP TABLE
inline constexpr unsigned no_such_table = 1146;
inline constexpr unsigned lock_wait_timeout = 1205;
inline constexpr unsigned deadlock = 1213;
inline constexpr unsigned access_denied = 1227;
inline constexpr unsigned no_such_savepoint = 1305;  // also reported for a missing procedure
inline constexpr unsigned xa_unknown = 1397;         // XAER_NOTA
inline constexpr unsigned xa_wrong_state = 1399;     // XAER_RMFAIL
inline constexpr unsigned xa_rolled_back = 1402;     // XA_RBROLLBACK
inline constexpr unsigned xa_timeout = 1613;         // XA_RBTIMEOUT
inline constexpr unsigned xa_deadlock = 1614;        // XA_RBDEADLOCK
inline constexpr unsigned out_of_sync = 2014;        // CR_COMMANDS_OUT_OF_SYNC
inline constexpr unsigned malformed_packet = 2027;   // CR_MALFORMED_PACKET
}  // namespace code

// Returns true if the connection is unusable. The statement may or may not have taken effect.
[[nodiscard]] bool is_connection_lost(const sql::error_info& cause);
// Returns true if the same work may succeed in a new transaction.
[[nodiscard]] bool is_retryable(const sql::error_info& cause);

// Converts a database error. `operation` describes what failed, for example "XA PREPARE on orders-db".
[[nodiscard]] error to_error(const sql::error_info& cause, const std::string& operation,
                             std::string xid = {});

}  // namespace vow::mysql
