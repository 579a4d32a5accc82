// SQL dialect and row requests for PostgreSQL.
#include <fmt/format.h>

#include "participant-sdk/cpp/databases/postgres/server.h"
#include "participant-sdk/cpp/databases/sql/schema.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::postgres {
namespace {

// Returns an untyped literal, which the server coerces to the column's type. Quotes and backslashes are
// hex-escaped, so the literal is safe under any client encoding and server setting.
std::string literal(const column_value& value) {
  std::string text = "E'";
  for (const char c : value.text()) {
    if (c == '\'' || c == '\\' || c == '\0') {
      text += fmt::format("\\x{:02x}", static_cast<unsigned>(c));
    } else {
      text += c;
    }
  }
  return text + "'";
}

// Describes the transaction that locks the row, using the row's xmax. Returns an empty string if the holder
// is unknown, as with shared locks.
std::string holder_of(Server& owner, const row_request& request) {
  const std::string query = fmt::format(
      R"(with by as (select xmax::text as number from {} limit 1)
         select coalesce(
           (select format('%s, prepared %s s ago', gid, extract(epoch from clock_timestamp() - prepared)::int)
              from pg_catalog.pg_prepared_xacts, by where transaction::text = number),
           (select format('session %s (%s), whose transaction began %s s ago', pid,
                          coalesce(nullif(application_name, ''), usename),
                          extract(epoch from clock_timestamp() - xact_start)::int)
              from pg_catalog.pg_stat_activity, by where backend_xid::text = number)))",
      sql::from_clause(request, dialect));

  try {
    Server::Lease conn = owner.connections().acquire_spare();
    const sql::query_result found = conn->run(query);
    conn.release();
    return found.rows.empty() ? std::string() : sql::text(found.rows[0][0]);
  } catch (const std::exception&) {
    return {};  // best effort: the lock timeout is reported without the holder
  }
}

}  // namespace

const sql::Dialect dialect{
    .now = "(extract(epoch from clock_timestamp()) * 1000)::bigint",
    .text = "convert_from(decode('{}', 'hex'), 'UTF8')",
    .bytes = "decode('{}', 'hex')",
    .text_to_hex = "encode(convert_to({}, 'UTF8'), 'hex')",
    .bytes_to_hex = "encode({}, 'hex')",
    .quote = '"',
    .literal = literal,
    .exclusive_lock = " for update",
    .shared_lock = " for share",
    .inbox_upsert =
        "on conflict (consumer, id) do update set duplicates = vow_inbox.duplicates + 1 returning duplicates",
    .probe =
        "set local lock_timeout = 2000; insert into {0} as m values ({1}, 0, 0) "
        "on conflict (scope, deadline, xid, branch) do update set probes = m.probes + 1 returning nonce",
    .delete_oldest =
        "delete from {0} where ctid = any (array(select ctid from {0} where {1} order by {2} limit {3}))",
};

bool Server::execute_row_request(Session& conn, const row_request& request) {
  try {
    const sql::query_result found = conn.run(sql::statement_for(request, dialect, options_.version_column));
    if (request.operation == row_request::kind::once) {
      return !found.rows.empty() && found.rows[0].at(0) == "0";
    }
    return found.affected_rows > 0 || !found.rows.empty();
  } catch (const sql::failure& cause) {
    sql::error_info info = cause.info();
    const bool is_lock_timeout = info.sqlstate == "55P03";
    const bool is_statement_timeout = info.sqlstate == "57014";
    if (!is_lock_timeout && !is_statement_timeout) throw;

    // Report both as a lock timeout.
    info.sqlstate = "55P03";
    const std::string holder = holder_of(*this, request);
    if (!holder.empty()) info.message += ", held by " + holder;
    throw sql::failure(info);
  }
}

// Only the first waiter for a row waits for its holder's transaction. The others queue on that waiter's tuple
// lock.
bool Server::is_blocked_by(std::int64_t session, const preparation& waiter,
                           const std::vector<std::int64_t>& /*prepared_sessions*/) {
  const std::string query = fmt::format(R"(
      with locks as materialized (select * from pg_catalog.pg_locks)
      select 1 from locks w join pg_catalog.pg_prepared_xacts on transaction = w.transactionid
       where not w.granted and starts_with(gid, {1}) and split_part(gid, '.', 3) <> {2}
         and (w.pid = {0} or w.pid in (
         select head.pid from locks own join locks head using (locktype, database, relation, page, tuple)
          where own.pid = {0} and not own.granted and head.granted)))",
                                        session, literal("vow." + waiter.xid + "."), literal(waiter.branch));
  return !connections_.run(query).rows.empty();
}

std::string Server::create_table_for(row_request::kind operation) {
  const sql::TableSchema& schema = sql::schema_for(operation);
  std::string location;
  with_session(fmt::format("creating the table {}", schema.name), [&](Session& conn) {
    // Row requests run under the application's role.
    const std::string role =
        sql::text(conn.run(conn.work_role_sql() + "; select quote_ident(current_user)").rows.at(0)[0]);

    const std::string statement =
        fmt::format("{}; grant {} on {} to {}", schema.postgres, schema.privileges, schema.name, role);
    location = create_if_missing(conn, schema.name, statement);
  });
  return fmt::format("{}.{}", location, schema.name);
}

}  // namespace vow::postgres
