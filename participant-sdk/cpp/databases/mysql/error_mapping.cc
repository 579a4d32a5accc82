#include "participant-sdk/cpp/databases/mysql/error_mapping.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "vow/mysql/options.h"

namespace vow::mysql {
namespace {

// clang-format off
constexpr unsigned connection_errors[] = {
    1053,                    // server shutdown
    1152, 1184,              // connection aborted
    1158, 1159, 1160, 1161,  // network read or write error
    1927,                    // connection killed
    2000,                    // unknown client error
    2001, 2002, 2003, 2004,  // cannot connect
    2005, 2012,              // unknown host, failed handshake
    2006,                    // server has gone away
    2013, 2055,              // connection lost or timed out during a statement
    2026,                    // TLS
    4031,                    // idle timeout
    code::malformed_packet};
// clang-format on

struct error_class {
  std::string_view code;
  std::string_view description;
  std::string_view remedy;
  bool retryable;
};

error_class classify(const sql::error_info& cause) {
  if (is_connection_lost(cause)) {
    return {"VOW-5230", "the connection to the database was lost",
            "if this recurs, check the server's log and the network", true};
  }
  switch (cause.code) {
    case code::lock_wait_timeout:
    case code::xa_timeout:
      return {"VOW-5231", "timed out waiting for a lock held by another transaction",
              "if this recurs, shorten the conflicting transactions", true};
    case code::changed_since_read:
      return {"VOW-5232", "another transaction changed a row after this one read it", "", true};
    case code::deadlock:
    case code::xa_deadlock:
      return {"VOW-5232", "the database rolled back this transaction as a deadlock victim",
              "lock rows in a consistent order", true};
    case code::xa_rolled_back:
      return {"VOW-5233", "the database rolled back the branch", "", true};
    case code::xa_wrong_state:
      return {"VOW-5240",
              "the statement would begin or end a transaction: DDL, BEGIN, COMMIT, ROLLBACK, LOCK TABLES and "
              "similar statements cannot be part of a branch",
              "run it outside the transaction", false};
    case code::out_of_sync:
      return {"VOW-5241", "an earlier statement has unfetched rows",
              "fetch or free each result before the next statement, and before the transaction ends", false};
    case code::too_many_connections:
    case 1203:  // per-user limit
    case 1226:
      return {"VOW-5234", "the server has too many connections",
              "raise the server's max_connections, or lower options::max_connections", true};
    case 1290:  // read_only, among others
    case 1792:
    case 1836:
      return {"VOW-5242", "the server is read-only", "connect to the primary, or turn off read_only", false};
    case 1021:
    case 1114:
      return {"VOW-5243", "the server's disk or table is full", "free disk space on the server", false};
    case code::access_denied:
    case 1044:
    case 1045:
    case 1142:
    case 1698:
      return {"VOW-5244", "access denied",
              "check the user name, password and privileges with `vow doctor`; if the user may not create "
              "Vow's tables, create them with the output of `vow doctor --print-sql mysql`",
              false};
    default:
      return {"VOW-5249", "the database rejected the statement", "see the server's message", false};
  }
}

}  // namespace

// A custom driver may report a lost connection without an error number.
bool is_connection_lost(const sql::error_info& cause) {
  return cause.connection_lost || std::ranges::count(connection_errors, cause.code) > 0;
}
bool is_retryable(const sql::error_info& cause) { return classify(cause).retryable; }

error to_error(const sql::error_info& cause, const std::string& operation, std::string xid) {
  const error_class kind = classify(cause);
  return error({.code = std::string(kind.code),
                .message = operation + " failed: " + std::string(kind.description) + " (" +
                           std::to_string(cause.code) + ": " + cause.message + ")",
                .remedy = std::string(kind.remedy),
                .xid = std::move(xid),
                .retryable = kind.retryable});
}

void throw_error(const sql::error_info& cause, const std::string& operation) {
  throw to_error(cause, operation);
}

}  // namespace vow::mysql
