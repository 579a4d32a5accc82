#include "participant-sdk/databases/mysql/error_mapping.h"

#include <string_view>
#include <utility>

#include "vow/mysql/options.h"

namespace vow::mysql {
namespace {

bool is_lost(unsigned error) {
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
    case number::answer_unreadable:
    case 2055:
    case 4031:  // idle timeout
      return true;
    default:
      return false;
  }
}

struct meaning {
  std::string_view code;
  std::string_view why;
  std::string_view hint;
  bool retryable;
};

meaning meaning_of(unsigned error) {
  if (is_lost(error)) {
    return {"VOW-5230", "the connection to the database was lost",
            "if this recurs, check the server's log and the network", true};
  }
  switch (error) {
    case number::lock_wait_timeout:
    case number::xa_timeout:
      return {"VOW-5231", "timed out waiting for a lock held by another transaction",
              "if this recurs, shorten the conflicting transactions", true};
    case number::changed_since_read:
      return {"VOW-5232", "another transaction changed a row after this one read it", "", true};
    case number::deadlock:
    case number::xa_deadlock:
      return {"VOW-5232",
              "the database rolled back this transaction as a deadlock victim",
              "lock rows in a consistent order", true};
    case number::xa_rolled_back:
      return {"VOW-5233", "the database rolled back the branch", "", true};
    case number::xa_wrong_state:
      return {"VOW-5240",
              "the statement would begin or end a transaction: DDL, BEGIN, COMMIT, ROLLBACK, LOCK TABLES and "
              "similar statements cannot be part of a branch",
              "run it outside the transaction", false};
    case number::out_of_sync:
      return {"VOW-5241", "an earlier statement has unfetched rows",
              "fetch or free each result before the next statement, and before the transaction ends", false};
    case number::too_many_connections:
    case 1203:  // per-user limit
    case 1226:
      return {"VOW-5234", "the server has too many connections",
              "raise the server's max_connections, or lower options::max_connections", true};
    case 1290:  // read_only, among others
    case 1792:
    case 1836:
      return {"VOW-5242", "the server is read-only",
              "connect to the primary, or turn off read_only", false};
    case 1021:
    case 1114:
      return {"VOW-5243", "the server's disk or table is full", "free disk space on the server", false};
    case number::access_denied:
    case 1044:
    case 1045:
    case 1142:
    case 1698:
      return {"VOW-5244", "access denied",
              "check the user name, password and privileges (vow doctor)", false};
    default:
      return {"VOW-5249", "the database rejected the statement", "see the server's message", false};
  }
}

// A custom driver may report a lost connection without an error number.
meaning meaning_of(const sql::problem& why) {
  constexpr unsigned lost = 2013;
  return meaning_of(why.connection_lost ? lost : why.number);
}

}  // namespace

bool is_lost(const sql::problem& why) { return why.connection_lost || is_lost(why.number); }
bool is_passing(const sql::problem& why) { return meaning_of(why).retryable; }

error failure(const sql::problem& why, const std::string& doing, std::string xid) {
  const meaning means = meaning_of(why);
  return error({.code = std::string(means.code),
                .what = doing + " failed: " + std::string(means.why) + " (" + std::to_string(why.number) +
                        ": " + why.words + ")",
                .hint = std::string(means.hint),
                .xid = std::move(xid),
                .retryable = means.retryable});
}

void throw_failed(const sql::problem& why, const std::string& doing) { throw failure(why, doing); }

}  // namespace vow::mysql
