// SQL dialect and row requests for PostgreSQL.
#include <fmt/format.h>

#include "participant-sdk/databases/postgres/server.h"
#include "participant-sdk/databases/sql/values.h"

namespace vow::postgres {
namespace {

// Returns an untyped literal, which the server coerces to the column's type. Quotes and backslashes are
// hex-escaped, so the literal is safe under any client encoding and server setting.
std::string literal(const column_value& of) {
  std::string text = "E'";
  for (const char c : of.text()) {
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
std::string holder_of(server& in, const row_request& about) {
  const std::string asked = fmt::format(
      R"(with by as (select xmax::text as number from {} limit 1)
         select coalesce(
           (select format('%s, prepared %s s ago', gid, extract(epoch from clock_timestamp() - prepared)::int)
              from pg_catalog.pg_prepared_xacts, by where transaction::text = number),
           (select format('session %s (%s), whose transaction began %s s ago', pid,
                          coalesce(nullif(application_name, ''), usename),
                          extract(epoch from clock_timestamp() - xact_start)::int)
              from pg_catalog.pg_stat_activity, by where backend_xid::text = number)))",
      sql::place_of(about, dialect));
  try {
    server::lease on = in.take_spare();
    const sql::answer found = on->run(asked);
    on.give_back();
    return found.rows.empty() ? std::string() : sql::text(found.rows[0][0]);
  } catch (const std::exception&) {
    return {};  // best effort: the lock timeout is reported without the holder
  }
}

}  // namespace

const sql::dialect dialect{.now = "(extract(epoch from clock_timestamp()) * 1000)::bigint",
                           .text = "convert_from(decode('{}', 'hex'), 'UTF8')",
                           .bytes = "decode('{}', 'hex')",
                           .text_of = "encode(convert_to({}, 'UTF8'), 'hex')",
                           .bytes_of = "encode({}, 'hex')",
                           .unless_there = "on conflict do nothing",
                           .quote = '"',
                           .literal = literal,
                           .locking = " for update",
                           .keeping = " for share"};

bool server::ask(session& on, const row_request& about) {
  try {
    const sql::answer found = on.run(sql::statement_for(about, dialect, options_.version_column));
    return found.changed > 0 || !found.rows.empty();
  } catch (const sql::failure& why) {
    sql::problem said = why.about();
    const bool is_held =
        said.sqlstate == "55P03" || said.sqlstate == "57014";  // lock_timeout or statement_timeout
    if (!is_held) throw;
    said.sqlstate = "55P03";
    if (const std::string by = holder_of(*this, about); !by.empty())
      said.words = trimmed(said.words) + ", held by " + by;
    throw sql::failure(said);
  }
}

std::string server::make_fence_table() {
  std::string name;
  reading("creating the table vow_fence", [&](session& on) {
    // Fence checks run under the application's role.
    const std::string role =
        sql::text(on.run(on.work_role() + "; select quote_ident(current_user)").rows.at(0)[0]);
    make_table(on, "vow_fence",
               "create table if not exists vow_fence (name text primary key, token bigint not null); grant "
               "select, insert, update on vow_fence to " +
                   role);
    const auto found = on.run(
        "select nspname from pg_catalog.pg_class t join pg_catalog.pg_namespace n on n.oid = relnamespace "
        "where t.oid = to_regclass('vow_fence')");
    name = sql::text(found.rows.at(0)[0]) + ".vow_fence";
  });
  return name;
}

}  // namespace vow::postgres
