#include "participant-sdk/databases/mysql/error_mapping.h"

#include <string_view>
#include <utility>

#include "vow/mysql/options.h"

namespace vow::mysql {
namespace {

bool is_connection_lost(unsigned error) {
  switch (error) {
    case 1053:  // server shutdown
    case 1152:  // connection aborted
    case 1158:  // network read or write error
    case 1159:
    case 1160:
    case 1161:
    case 1184:
    case 1927:  // connection killed
    case 2000:  // unknown client error
    case 2001:
    case 2002:  // cannot connect
    case 2003:
    case 2004:
    case 2005:
    case 2006:  // server has gone away
    case 2012:
    case 2013:  // connection lost or timed out during a statement
    case 2026:  // TLS
    case code::malformed_packet:
    case 2055:
    case 4031:  // idle timeout
      return true;
    default:
      return false;
  }
}

struct error_class {
  std::string_view code;
  std::string_view description;
  std::string_view remedy;
  bool retryable;
};

error_class classify(unsigned error) {
  if (is_connection_lost(error)) {
    return {"VOW-5230", "the connection to the database was lost",
            "if this recurs, check the server's log and the network", true};
  }
  switch (error) {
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
      return {"VOW-5244", "access denied", "check the user name, password and privileges (vow doctor)",
              false};
    default:
      return {"VOW-5249", "the database rejected the statement", "see the server's message", false};
  }
}

// A custom driver may report a lost connection without an error number.
error_class classify(const sql::error_info& cause) {
  constexpr unsigned lost = 2013;
  return classify(cause.connection_lost ? lost : cause.code);
}

}  // namespace

bool is_connection_lost(const sql::error_info& cause) {
  return cause.connection_lost || is_connection_lost(cause.code);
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
