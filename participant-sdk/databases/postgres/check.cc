#include "participant-sdk/databases/postgres/check.h"

#include <cstdint>
#include <string>
#include <utility>

#include "participant-sdk/databases/doctor/schema_check.h"
#include "participant-sdk/databases/postgres/branch_table.h"
#include "participant-sdk/databases/postgres/errors.h"
#include "participant-sdk/databases/postgres/session.h"
#include "participant-sdk/databases/sql/values.h"

namespace vow::postgres {

namespace {

constexpr std::int64_t version_min = 120'000;

struct server_facts {
  std::int64_t version = 0;
  std::int64_t prepared_max = 0;
  std::int64_t connections_max = 0;
  std::int64_t reserved = 0;
  std::string fsync, full_page_writes, commits;
  bool stands_alone = false;
  std::int64_t replicas = 0;
  bool is_standby = false, is_read_only = false;
  std::int64_t backend = 0;
  bool may_look = false;
  std::string impatience;
};

// Settings that the role may not read are returned as NULL.
server_facts facts_of(sql::connection& on) {
  const auto row = on.run(R"(
    select current_setting('server_version_num'), current_setting('max_prepared_transactions'),
           current_setting('max_connections'), current_setting('superuser_reserved_connections'),
           current_setting('fsync'), current_setting('full_page_writes'),
           (select reset_val from pg_catalog.pg_settings where name = 'synchronous_commit'),
           current_setting('synchronous_standby_names') = '',
           (select count(*) from pg_catalog.pg_stat_replication), pg_is_in_recovery(),
           current_setting('default_transaction_read_only')::bool, pg_backend_pid(),
           has_table_privilege('pg_catalog.pg_prepared_xacts', 'select'),
           (select string_agg(name || ' = ' || setting || 'ms', ', ' order by name)
              from pg_catalog.pg_settings where setting <> '0' and name in
              ('idle_in_transaction_session_timeout', 'idle_session_timeout', 'transaction_timeout')))")
                       .rows.at(0);
  using sql::is_true, sql::number, sql::text;
  return {.version = number(row[0]),
          .prepared_max = number(row[1]),
          .connections_max = number(row[2]),
          .reserved = number(row[3]),
          .fsync = text(row[4]),
          .full_page_writes = text(row[5]),
          .commits = text(row[6]),
          .stands_alone = is_true(row[7]),
          .replicas = number(row[8]),
          .is_standby = is_true(row[9]),
          .is_read_only = is_true(row[10]),
          .backend = number(row[11]),
          .may_look = is_true(row[12]),
          .impatience = text(row[13])};
}

std::string to_set(const std::string& name, std::int64_t value) {
  return "run: alter system set " + name + " = " + std::to_string(value) + "; and restart the server";
}

void check_preparing(const server_facts& facts, std::vector<finding>& into) {
  const std::int64_t connections = facts.connections_max;
  if (facts.prepared_max == 0) {
    into.push_back({severity::blocks, "VOW-5114",
                    "max_prepared_transactions is 0: prepared transactions are disabled",
                    to_set("max_prepared_transactions", connections)});
  } else if (facts.prepared_max < connections) {
    into.push_back({severity::warns, "VOW-5114",
                    "max_prepared_transactions is " + std::to_string(facts.prepared_max) +
                        ", less than max_connections (" + std::to_string(connections) +
                        "): transactions roll back when the limit is reached",
                    to_set("max_prepared_transactions", connections)});
  }
  if (!facts.may_look)
    into.push_back({severity::blocks, "VOW-5115",
                    "this role cannot read pg_prepared_xacts: branches cannot be recovered after a crash",
                    "run: grant select on pg_catalog.pg_prepared_xacts to the connecting role"});
}

void check_memory(const server_facts& facts, const options& allowed, std::vector<finding>& into) {
  const auto weight = allowed.allow_forgetful_server ? severity::warns : severity::blocks;
  if (facts.fsync == "off")
    into.push_back({weight, "VOW-5116", "fsync is off: a power failure can lose prepared transactions",
                    "run: alter system set fsync = on; select pg_reload_conf(); or, for tests, allow it with "
                    "options::allow_non_durable"});
  if (facts.full_page_writes == "off")
    into.push_back(
        {weight, "VOW-5117",
         "full_page_writes is off: a power failure can cause torn pages and lose prepared transactions",
         "run: alter system set full_page_writes = on; select pg_reload_conf(); or, for tests, allow it "
         "with options::allow_non_durable"});
  if (facts.commits != "on" && facts.commits != "remote_apply")
    into.push_back(
        {severity::tells, "VOW-5118",
         "synchronous_commit is " + facts.commits + " for other sessions; branches set it on for themselves",
         "no action is needed"});
  if (facts.replicas > 0 && facts.stands_alone)
    into.push_back({severity::tells, "VOW-5126",
                    "replication is asynchronous: a failover can lose prepared transactions",
                    "list the failover candidates in synchronous_standby_names, or accept the risk"});
}

void check_server(const server_facts& facts, const options& with, std::vector<finding>& into) {
  if (facts.version < version_min)
    into.push_back({severity::blocks, "VOW-5119",
                    "the server's version is " + std::to_string(facts.version / 10'000) +
                        ", but 12 or later is required",
                    "upgrade the server"});
  if (facts.is_standby)
    into.push_back({severity::blocks, "VOW-5120", "the server is a standby and does not accept writes",
                    "connect to the primary: add target_session_attrs=read-write to the connection string"});
  else if (facts.is_read_only)
    into.push_back({severity::blocks, "VOW-5120",
                    "default_transaction_read_only is on: branches cannot write",
                    "set default_transaction_read_only = off for this role and database"});
  const std::int64_t room = facts.connections_max - facts.reserved;
  const auto wanted = static_cast<std::int64_t>(with.connections_max);
  if (room < wanted)
    into.push_back({severity::warns, "VOW-5124",
                    "the server allows " + std::to_string(room) + " connections, and one process may use " +
                        std::to_string(wanted),
                    to_set("max_connections", 2 * wanted) + "; or lower options::max_connections"});
  if (!facts.impatience.empty())
    into.push_back({severity::tells, "VOW-5123", "the server terminates idle sessions: " + facts.impatience,
                    "keep branches within these timeouts; prepared branches are not affected"});
}

// Only the role that prepared a transaction, or a superuser, may finish it.
void check_owners(sql::connection& on, std::vector<finding>& into) {
  const auto may_look = on.run("select has_table_privilege('pg_catalog.pg_prepared_xacts', 'select')");
  if (!sql::is_true(may_look.rows.at(0)[0])) return;  // reported by check_prepared_transactions()
  const auto others = on.run(R"(
      select count(*), min(owner) from pg_catalog.pg_prepared_xacts
       where database = current_database() and left(gid, 4) = 'vow.' and owner <> current_user
         and not (select rolsuper from pg_catalog.pg_roles where rolname = current_user))")
                          .rows.at(0);
  if (sql::number(others[0]) == 0) return;
  const std::string owner = sql::text(others[1]);
  into.push_back(
      {severity::warns, "VOW-5112",
       "the connecting role cannot commit or roll back branches prepared by " + owner,
       "connect all processes of this resource as the same role: " + owner + ", or a superuser"});
}

void check_records(sql::connection& on, std::vector<finding>& into) {
  sdk::table_facts seen;
  const auto rights = on.run(R"(
      select to_regclass('vow_branch') is not null,
             coalesce(has_schema_privilege(current_schema(), 'create'), false),
             coalesce(has_table_privilege(to_regclass('vow_branch'), 'select')
                  and has_table_privilege(to_regclass('vow_branch'), 'insert')
                  and has_table_privilege(to_regclass('vow_branch'), 'update')
                  and has_table_privilege(to_regclass('vow_branch'), 'delete'), false))")
                          .rows.at(0);
  seen.exists = sql::is_true(rights[0]);
  seen.may_be_made = sql::is_true(rights[1]);
  seen.may_be_used = sql::is_true(rights[2]);
  seen.statement = record_book::table_sql;
  const auto columns = on.run(
      "select attname from pg_catalog.pg_attribute where attrelid = to_regclass('vow_branch') and attnum > 0 "
      "and "
      "not attisdropped");
  for (const auto& row : columns.rows) seen.columns.push_back(sql::text(row[0]));
  for (finding& each : sdk::check_table(seen, "VOW-5122")) into.push_back(std::move(each));
}

void check_pooler(sql::connection& on, std::int64_t backend, const options& allowed, sql::connection* beside,
                  std::vector<finding>& into) {
  // session_id() comes from the handshake; behind a pooler it differs from the backend's PID.
  const bool is_pooled = on.number() != backend;
  const bool is_shared =
      beside != nullptr && sql::number(beside->run("select pg_backend_pid()").rows.at(0)[0]) == backend;
  if (is_shared)
    into.push_back({allowed.allow_transaction_pooler ? severity::warns : severity::blocks, "VOW-5121",
                    "a connection pooler shares one server session among several connections: settings and "
                    "locks of a session cannot be relied on",
                    "use session pooling (PgBouncer: pool_mode = session), or connect directly to the "
                    "server"});
  else if (is_pooled)
    into.push_back({severity::warns, "VOW-5121", "a connection pooler is in front of the server",
                    "make sure that it pools sessions, not transactions (PgBouncer: pool_mode = session)"});
}

}  // namespace

std::vector<finding> check(sql::connection& on, const options& allowed, sql::connection* beside) {
  std::vector<finding> found;
  const server_facts facts = facts_of(on);
  check_preparing(facts, found);
  check_memory(facts, allowed, found);
  check_server(facts, allowed, found);
  check_pooler(on, facts.backend, allowed, beside, found);
  return found;
}

void refuse_if_unfit(const std::vector<finding>& found) {
  std::string problems, remedies;
  for (const finding& each : found) {
    if (each.how != severity::blocks) continue;
    problems += (problems.empty() ? "" : "; ") + each.what;
    remedies += (remedies.empty() ? "" : "; ") + each.remedy;
  }
  if (!problems.empty()) throw failures::unfit(problems, remedies);
}

std::vector<finding> check(const sql::connect_function& connect, const options& allowed) {
  try {
    const auto one = connect();
    const auto beside = connect();
    std::vector<finding> found = check(*one, allowed, beside.get());
    one->hand_back();
    beside->hand_back();
    return found;
  } catch (const error&) {
    throw;
  } catch (const std::exception& why) {
    throw failures::not_connected(trimmed(why.what()));
  }
}

std::vector<finding> examine(const sql::connect_function& connect, const options& how) {
  std::vector<finding> found = check(connect, how);
  try {
    const auto on = connect();
    on->run("set session authorization default; reset role");
    check_owners(*on, found);
    check_records(*on, found);
    const std::string tables = R"(
        select relname, exists (select from pg_catalog.pg_attribute where attrelid = t.oid and attname = {})
          from pg_catalog.pg_class t where relkind in ('r', 'p') and not relispartition and pg_table_is_visible(t.oid)
           and relnamespace <> 'pg_catalog'::regnamespace and left(relname, 4) <> 'vow_')";
    sdk::check_versions(on->run(sql::with(tables, dialect.literal(how.version_column))), how.version_column,
                        found);
  } catch (const std::exception& why) {
    throw failures::not_readable("checking the configuration", trimmed(why.what()));
  }
  return found;
}

}  // namespace vow::postgres
