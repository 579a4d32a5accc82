// Maps server and client library errors to vow::error, with one code for each distinct remedy.
#pragma once

#include <string>
#include <string_view>

#include "participant-sdk/cpp/databases/mysql/errors.h"

#include "vow/sql.h"

namespace vow::mysql {

// Error numbers of the server and the client library. Neither vendor's header defines all of them.
namespace code {
inline constexpr unsigned null_value = 1048;
inline constexpr unsigned duplicate_key = 1062;
inline constexpr unsigned table_access_denied = 1142;
inline constexpr unsigned column_access_denied = 1143;
inline constexpr unsigned no_such_table = 1146;
inline constexpr unsigned lock_wait_timeout = 1205;
inline constexpr unsigned deadlock = 1213;
inline constexpr unsigned privilege_missing = 1227;
inline constexpr unsigned no_such_savepoint = 1305;  // also reported for a missing procedure
inline constexpr unsigned xa_unknown = 1397;         // XAER_NOTA
inline constexpr unsigned xa_wrong_state = 1399;     // XAER_RMFAIL
inline constexpr unsigned xa_rolled_back = 1402;     // XA_RBROLLBACK
inline constexpr unsigned server_lost = 2013;        // CR_SERVER_LOST
inline constexpr unsigned query_timeout = 3024;      // only in MySQL
}  // namespace code

// The catalog's entry for an error number.
struct ServerError {
  std::string_view code;
  std::string_view description;
  std::string_view remedy;
  bool retryable;
};

// Returns a generic entry if the number is unknown. Defined in the generated server_errors.cc.
[[nodiscard]] ServerError describe_server_error(unsigned number);

// Returns true if the connection is unusable. The statement may or may not have taken effect.
[[nodiscard]] bool is_connection_lost(const sql::error_info& cause);
// Returns true if the user lacks a privilege for the statement.
[[nodiscard]] bool is_access_denied(const sql::error_info& cause);
// Returns true if the same work may succeed in a new transaction.
[[nodiscard]] bool is_retryable(const sql::error_info& cause);

// Converts a database error. `operation` describes what failed, for example "XA PREPARE on orders-db".
[[nodiscard]] error to_error(const sql::error_info& cause, const std::string& operation,
                             std::string xid = {});

}  // namespace vow::mysql
