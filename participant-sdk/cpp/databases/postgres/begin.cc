#include "participant-sdk/cpp/databases/postgres/begin.h"

#include <algorithm>
#include <cstdint>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/postgres/errors.h"
#include "participant-sdk/cpp/databases/postgres/server.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::postgres {
namespace {

// Returns the name prefix shared by all preparations of a branch.
std::string prefix_of(const preparation& id) { return "vow." + id.xid + '.' + id.branch + '.'; }

// A hash collision between two branches only causes a retryable error.
std::int64_t lock_key(const std::string& name) { return static_cast<std::int64_t>(sql::fnv1a(name)); }

std::string begin_sql(isolation level, std::chrono::milliseconds lock_timeout) {
  static constexpr const char* levels[] = {"", " isolation level read committed",
                                           " isolation level repeatable read",
                                           " isolation level serializable"};
  // A lock_timeout of 0 would disable the timeout.
  return fmt::format("begin{}; set local lock_timeout = {}; ", levels[static_cast<int>(level)],
                     std::max<std::int64_t>(1, lock_timeout.count()));
}

// Returns the query that travels with BEGIN, or an empty string if none is needed. Its columns are the
// transaction ID, the two results of duplicate detection, and the session's location.
std::string first_query(const Session& conn, const preparation& id, const BeginOptions& opts) {
  const char* const txid = opts.takes_txid ? "pg_catalog.txid_current()" : "null";
  const std::string location = conn.is_behind_pooler() ? std::string(", ") + Session::location_sql : "";
  if (!opts.may_be_repeated)
    return opts.takes_txid || conn.is_behind_pooler() ? fmt::format("select {}{}", txid, location) : "";
  const std::string prefix = prefix_of(id);
  return fmt::format(
      "with guard as (select pg_try_advisory_xact_lock({}) as got) "
      "select {}, guard.got, (select gid from pg_catalog.pg_prepared_xacts where guard.got is not null and "
      "database = current_database() and left(gid, {}) = '{}' order by prepared limit 1){} from guard",
      lock_key(prefix), txid, prefix.size(), prefix, location);
}

}  // namespace

std::optional<std::int64_t> begin_transaction(Server& owner, sql::Pool<Session>::Lease& conn,
                                              const preparation& id, const BeginOptions& opts) {
  for (;;) {
    try {
      std::string first = begin_sql(owner.config().isolation, opts.lock_timeout);
      if (!owner.config().session_sql.empty()) first += owner.config().session_sql + "; ";
      if (!opts.takes_txid) first += fmt::format("set local {} = '{}'; ", marker_setting, id.name());
      const sql::query_result result =
          conn->run(first + conn->work_role_sql() + first_query(*conn, id, opts));
      if (result.rows.empty()) return std::nullopt;
      const auto& row = result.rows[0];
      if (conn->is_behind_pooler()) conn->set_location(row);
      const auto txid = row[0] ? std::optional(sql::number(row[0])) : std::nullopt;
      if (!opts.may_be_repeated) return txid;
      preparation existing;
      const bool exists = row[2] && preparation::parse(*row[2], existing);
      if (!exists && sql::is_true(row[1])) return txid;
      rollback_and_release(conn);
      if (exists) throw already_prepared(failures::duplicate_prepared(existing).info(), existing);
      throw failures::duplicate_active(id);
    } catch (const sql::failure& cause) {
      const sql::error_info info = conn->describe_error(cause);
      const bool is_standby = info.sqlstate == "25006";  // a pooler is in the middle of a failover
      if (!conn.is_reused() || !is_connection_lost(info))
        throw failures::begin_failed.retryable_if(is_retryable(info) || is_standby)(id, info.message);
    }
    owner.replace_dead(conn);  // the connection died while idle, so nothing ran on it
  }
}

void rollback_and_release(sql::Pool<Session>::Lease& conn) noexcept {
  try {
    conn->end_work();
    conn->run("rollback; " + conn->restore_sql(Session::Ending::other));
    conn.release();
  } catch (const std::exception&) {
    // Closing the session rolls back the work instead.
  }
}

std::string is_other_lock(const preparation& id) {
  return fmt::format("not (objsubid = 1 and classid::bigint << 32 | objid::bigint = {})",
                     lock_key(prefix_of(id)));
}

}  // namespace vow::postgres
