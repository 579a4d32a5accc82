#include "participant-sdk/databases/mysql/error_mapping.h"

#include <string_view>
#include <utility>

#include "vow/mysql/options.h"

namespace vow::mysql {
namespace {

bool is_lost(unsigned error) {
  switch (error) {
    case 1053:  // the server shuts down
    case 1152:  // the connection was aborted, ...
    case 1158:  // ... or broke while something was read or written
    case 1159:
    case 1160:
    case 1161:
    case 1184:
    case 1927:  // the connection was killed
    case 2000:  // something the client library cannot name
    case 2001:
    case 2002:  // nobody listens
    case 2003:
    case 2004:
    case 2005:
    case 2006:  // gone
    case 2012:
    case 2013:  // lost in the middle of a statement, or too slow
    case 2026:  // TLS
    case number::answer_unreadable:
    case 2055:
    case 4031:  // silent for too long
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
            "if it happens often, look at the server's log and at the network", true};
  }
  switch (error) {
    case number::lock_wait_timeout:
    case number::xa_timeout:
      return {"VOW-5231", "another transaction holds the row for longer than this one may wait",
              "if it happens often, shorten the transactions that meet there", true};
    case number::changed_since_read:
      return {"VOW-5232", "another transaction has changed a row that this one has read before", "", true};
    case number::deadlock:
    case number::xa_deadlock:
      return {"VOW-5232",
              "the database chose this transaction to end a deadlock, and has rolled its work back",
              "taking rows in the same order everywhere avoids it", true};
    case number::xa_rolled_back:
      return {"VOW-5233", "the database has rolled the branch back", "", true};
    case number::xa_wrong_state:
      return {"VOW-5240",
              "the statement would end the transaction, or begin another: changing tables, BEGIN, COMMIT, "
              "ROLLBACK, "
              "LOCK TABLES and their like cannot be part of a branch",
              "run it outside the transaction", false};
    case number::out_of_sync:
      return {"VOW-5241", "the rows of an earlier statement were not all fetched",
              "fetch or free each result before the next statement, and before the transaction ends", false};
    case number::too_many_connections:
    case 1203:  // of this user
    case 1226:
      return {"VOW-5234", "the server has no connection left",
              "raise max_connections of the server, or lower connections_max of this resource", true};
    case 1290:  // read_only, among others
    case 1792:
    case 1836:
      return {"VOW-5242", "the server does not take changes now",
              "see whether it is a replica or set to read_only, and connect to the primary", false};
    case 1021:
    case 1114:
      return {"VOW-5243", "the server has no room left", "make room on the server's disk", false};
    case number::access_denied:
    case 1044:
    case 1045:
    case 1142:
    case 1698:
      return {"VOW-5244", "the server does not allow it to this user",
              "see the user, its password and its rights (vow doctor)", false};
    default:
      return {"VOW-5249", "the database refused", "see what the database says", false};
  }
}

// A driver of the user's may give no number.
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
