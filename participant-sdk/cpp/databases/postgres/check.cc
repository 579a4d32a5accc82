#include "participant-sdk/cpp/databases/postgres/check.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "common/errors/codes.h"
#include "participant-sdk/cpp/databases/doctor/schema_check.h"
#include "participant-sdk/cpp/databases/postgres/branch_table.h"
#include "participant-sdk/cpp/databases/postgres/errors.h"
#include "participant-sdk/cpp/databases/postgres/session.h"
#include "participant-sdk/cpp/databases/sql/values.h"

namespace vow::postgres {

namespace {

constexpr std::int64_t min_version = 120'000;

struct ServerSettings {
  std::int64_t version = 0;
  std::int64_t max_prepared = 0;
  std::int64_t max_connections = 0;
  std::int64_t reserved = 0;
  std::string fsync;
  std::string full_page_writes;
  std::string synchronous_commit;
  bool has_no_sync_standby = false;
  std::int64_t replicas = 0;
  bool is_standby = false;
  bool is_read_only = false;
  std::int64_t backend = 0;
  bool can_list_prepared = false;
  std::string session_timeouts;
};

// Settings that the role may not read are returned as NULL.
constexpr const char* settings_query = R"(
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
              ('idle_in_transaction_session_timeout', 'idle_session_timeout', 'transaction_timeout')))";

ServerSettings parse_settings(const sql::query_result& result) {
  const auto& row = result.rows.at(0);
  using sql::is_true, sql::number, sql::text;
  return {.version = number(row[0]),
          .max_prepared = number(row[1]),
          .max_connections = number(row[2]),
          .reserved = number(row[3]),
          .fsync = text(row[4]),
          .full_page_writes = text(row[5]),
          .synchronous_commit = text(row[6]),
          .has_no_sync_standby = is_true(row[7]),
          .replicas = number(row[8]),
          .is_standby = is_true(row[9]),
          .is_read_only = is_true(row[10]),
          .backend = number(row[11]),
          .can_list_prepared = is_true(row[12]),
          .session_timeouts = text(row[13])};
}

constexpr std::string_view on_managed_service =
    "or, on a managed service, set it in the parameter group or flags";

std::string alter_system_remedy(const std::string& name, std::int64_t value) {
  return fmt::format("run: alter system set {} = {}; {}; and restart the server", name, value,
                     on_managed_service);
}

std::string durability_remedy(std::string_view name) {
  return fmt::format("run: alter system set {} = on; select pg_reload_conf(); {}", name, on_managed_service);
}

void check_prepared_transactions(const ServerSettings& settings, std::vector<finding>& findings) {
  const std::int64_t connections = settings.max_connections;
  if (settings.max_prepared == 0) {
    findings.push_back({severity::error, codes::postgresql_max_prepared_transactions,
                        "max_prepared_transactions is 0: prepared transactions are disabled",
                        alter_system_remedy("max_prepared_transactions", connections)});
  } else if (settings.max_prepared < connections) {
    findings.push_back({severity::warning, codes::postgresql_max_prepared_transactions,
                        "max_prepared_transactions is " + std::to_string(settings.max_prepared) +
                            ", less than max_connections (" + std::to_string(connections) +
                            "): transactions roll back when the limit is reached",
                        alter_system_remedy("max_prepared_transactions", connections)});
  }

  if (!settings.can_list_prepared) {
    findings.push_back({severity::error, codes::cannot_list_prepared_transactions,
                        "this role cannot read pg_prepared_xacts: branches cannot be recovered after a crash",
                        "run: grant select on pg_catalog.pg_prepared_xacts to the connecting role"});
  }
}

void check_durability(const ServerSettings& settings, const options& opts, std::vector<finding>& findings) {
  const auto level = opts.allow_non_durable ? severity::warning : severity::error;
  if (settings.fsync == "off") {
    findings.push_back({level, codes::commits_not_durable,
                        "fsync is off: a power failure can lose prepared transactions",
                        durability_remedy("fsync")});
  }

  if (settings.full_page_writes == "off") {
    findings.push_back(
        {level, codes::torn_pages,
         "full_page_writes is off: a power failure can cause torn pages and lose prepared transactions",
         durability_remedy("full_page_writes")});
  }

  if (settings.synchronous_commit != "on" && settings.synchronous_commit != "remote_apply") {
    findings.push_back({severity::info, codes::postgresql_asynchronous_commit,
                        "synchronous_commit is " + settings.synchronous_commit +
                            " for other sessions; branches set it on for themselves",
                        "no action is needed"});
  }

  if (settings.replicas > 0 && settings.has_no_sync_standby) {
    findings.push_back({severity::info, codes::replication_can_lose_writes,
                        "replication is asynchronous: a failover can lose prepared transactions",
                        "list the failover candidates in synchronous_standby_names, or accept the risk"});
  }
}

void check_server(const ServerSettings& settings, const options& opts, std::vector<finding>& findings) {
  if (settings.version < min_version) {
    findings.push_back({severity::error, codes::database_version_unsupported,
                        "the server's version is " + std::to_string(settings.version / 10'000) +
                            ", but 12 or later is required",
                        "upgrade the server"});
  }

  if (settings.is_standby) {
    findings.push_back(
        {severity::error, codes::database_read_only, "the server is a standby and does not accept writes",
         "connect to the primary: add target_session_attrs=read-write to the connection string"});
  } else if (settings.is_read_only) {
    findings.push_back({severity::error, codes::database_read_only,
                        "default_transaction_read_only is on: branches cannot write",
                        "set default_transaction_read_only = off for this role and database"});
  }

  const std::int64_t available = settings.max_connections - settings.reserved;
  const auto pool_size = static_cast<std::int64_t>(opts.max_connections);
  if (available < pool_size) {
    findings.push_back(
        {severity::warning, codes::database_connection_limit,
         "the server allows " + std::to_string(available) + " connections, and one process may use " +
             std::to_string(pool_size),
         alter_system_remedy("max_connections", 2 * pool_size) + "; or lower the size of the pool"});
  }

  if (!settings.session_timeouts.empty()) {
    findings.push_back({severity::info, codes::postgresql_idle_timeout,
                        "the server terminates idle sessions: " + settings.session_timeouts,
                        "keep branches within these timeouts; prepared branches are not affected"});
  }
}

// Only the role that prepared a transaction, or a superuser, may finish it.
void check_owners(sql::connection& conn, std::vector<finding>& findings) {
  const auto can_list_prepared =
      conn.run("select has_table_privilege('pg_catalog.pg_prepared_xacts', 'select')");
  if (!sql::is_true(can_list_prepared.rows.at(0)[0])) return;  // reported by check_prepared_transactions()

  const auto others = conn.run(R"(
      select count(*), min(owner) from pg_catalog.pg_prepared_xacts
       where database = current_database() and left(gid, 4) = 'vow.' and owner <> current_user
         and not (select rolsuper from pg_catalog.pg_roles where rolname = current_user))")
                          .rows.at(0);
  if (sql::number(others[0]) == 0) return;

  const std::string owner = sql::text(others[1]);
  findings.push_back(
      {severity::warning, codes::postgresql_wrong_role_or_database,
       "the connecting role cannot commit or roll back branches prepared by " + owner,
       "connect all processes of this resource as the same role: " + owner + ", or a superuser"});
}

// Azure Database for PostgreSQL rolls back prepared transactions by their age, whatever the coordinator has decided.
void check_automatic_rollback(sql::connection& conn, std::vector<finding>& findings) {
  const auto setting =
      conn.run("select current_setting('adaptive_autovacuum.open_transaction_threshold', true)");
  const std::string threshold = sql::text(setting.rows.at(0).at(0));
  if (threshold.empty() || threshold == "0") return;

  findings.push_back({severity::error, codes::postgresql_misconfigured,
                      "adaptive_autovacuum.open_transaction_threshold is " + threshold +
                          ": the server can roll back a prepared branch whose transaction has committed",
                      "set it to 0 in the server parameters of Azure Database for PostgreSQL"});
}

// A role that can write Vow's tables can forge messages and outcomes. Supabase's API runs the requests of any visitor as
// `anon` or `authenticated`, and by default grants both roles every new table of the schema `public`.
void check_public_grants(sql::connection& conn, std::vector<finding>& findings) {
  std::string names;
  for (const sql::TableSchema* schema : sql::table_schemas) names += fmt::format(" {}", schema->name);

  const std::string query = R"(
      select string_agg(distinct grantee, ', ' order by grantee), string_agg(distinct own, ', ' order by own)
        from unnest(string_to_array(ltrim('{}'), ' ')) own,
             (select 'public' union all
              select rolname::text from pg_catalog.pg_roles where rolname in ('anon', 'authenticated')) r (grantee)
       where has_table_privilege(grantee::name, to_regclass(own)::oid, 'delete, truncate')
          or has_any_column_privilege(grantee::name, to_regclass(own)::oid, 'insert, update'))";
  const auto row = conn.run(sql::substitute(query, names)).rows.at(0);
  const std::string roles = sql::text(row.at(0));
  const std::string tables = sql::text(row.at(1));
  if (roles.empty()) return;

  findings.push_back(
      {severity::warning, codes::postgresql_misconfigured,
       fmt::format("messages and outcomes can be forged, because {} may write {}", roles, tables),
       fmt::format("give the roles of the service and the agent grants of their own, and run: revoke all on "
                   "{} from {}",
                   tables, roles)});
}

// Logical replication sends a branch only after its commit, so a switch to the subscriber loses the prepared ones. A
// publication of other tables, such as the outbox alone, cannot serve for a switch.
void check_logical_replication(sql::connection& conn, std::vector<finding>& findings) {
  // The view pg_publication_tables is simpler, but waits for the locks of all published tables.
  const auto has_schema_publications =
      conn.run("select to_regclass('pg_catalog.pg_publication_namespace') is not null");
  const char* const by_schema = sql::is_true(has_schema_publications.rows.at(0).at(0))
                                    ? "or p.oid in (select pnpubid from pg_catalog.pg_publication_namespace "
                                      "where pnnspid = t.relnamespace)"
                                    : "";

  const std::string query = R"(
      with t as (select oid, relnamespace from pg_catalog.pg_class
                  where oid in (to_regclass('vow_xa')::oid, to_regclass('vow_branch')::oid))
      select string_agg(name, ', ' order by name) from (
        select 'publication ' || pubname from pg_catalog.pg_publication p, t
         where puballtables or p.oid in (select prpubid from pg_catalog.pg_publication_rel where prrelid = t.oid) {}
        union
        select 'subscription ' || subname from pg_catalog.pg_subscription s, pg_catalog.pg_subscription_rel, t
         where srsubid = s.oid and srrelid = t.oid) found (name))";
  const std::string names = sql::text(conn.run(sql::substitute(query, by_schema)).rows.at(0).at(0));
  if (names.empty()) return;

  findings.push_back(
      {severity::warning, codes::replication_can_lose_writes,
       "logical replication covers Vow's tables, and a blue/green switch would lose the prepared branches: " +
           names,
       "finish all branches before a switch, as in docs/operate/runbooks/replace-a-database.md; or, for "
       "change "
       "data capture, publish neither vow_xa nor vow_branch"});
}

void check_own_table(sql::connection& conn, const sql::TableSchema& schema, std::vector<finding>& findings) {
  sdk::TableInfo table;
  table.schema = &schema;
  table.statement = schema.postgres;

  const std::string oid = sql::substitute("to_regclass('{}')::oid", schema.name);
  const auto privileges =
      conn.run("select " + oid +
               " is not null, coalesce(has_schema_privilege(current_schema(), 'create'), false), " +
               "coalesce(bool_and(has_table_privilege(" + oid + ", privilege)), false) " +
               sql::substitute("from unnest(string_to_array('{}', ', ')) privilege", schema.privileges))
          .rows.at(0);
  table.exists = sql::is_true(privileges[0]);
  table.can_create = sql::is_true(privileges[1]);
  table.can_access = sql::is_true(privileges[2]);

  const auto columns = conn.run(
      "select attname from pg_catalog.pg_attribute where attnum > 0 and not attisdropped and attrelid = " +
      oid);
  for (const auto& row : columns.rows) table.columns.push_back(sql::text(row[0]));

  for (finding& item : sdk::check_table(table)) findings.push_back(std::move(item));
}

// session_id() comes from the handshake; behind a pooler it differs from the backend's PID.
void check_pooler(const sql::connection& conn, std::int64_t backend, const options& opts,
                  std::vector<finding>& findings) {
  if (conn.session_id() == backend || opts.phase_two_connect) return;
  findings.push_back(
      {severity::warning, codes::database_proxy_or_pooler,
       "a connection pooler is in front of the server: if work that waits for locks takes all of its server "
       "connections, the commits that would release those locks wait until the work times out",
       "connect phase two (phase_two_connect, PhaseTwoDSN in Go, or the agent's url) to the server or to a "
       "separate pool (PgBouncer: a second entry in [databases]); or make pool_size at least the sum of "
       "all processes' pool sizes, plus 2 for each"});
}

std::vector<finding> check_all_settings(const ServerSettings& settings, const sql::connection& conn,
                                        const options& opts) {
  std::vector<finding> found;
  check_prepared_transactions(settings, found);
  check_durability(settings, opts, found);
  check_server(settings, opts, found);
  check_pooler(conn, settings.backend, opts, found);
  return found;
}

}  // namespace

std::vector<finding> check(sql::connection& conn, const options& opts) {
  return check_all_settings(parse_settings(conn.run(settings_query)), conn, opts);
}

std::vector<finding> check(Session& conn, const options& opts) {
  return check_all_settings(parse_settings(conn.run(settings_query)), conn.driver(), opts);
}

bool prevents_only_prepare(const finding& item) {
  return item.level == severity::error && (item.code == codes::postgresql_max_prepared_transactions ||
                                           item.code == codes::cannot_list_prepared_transactions);
}

void throw_if_unusable(const std::vector<finding>& found) {
  std::string problems;
  std::string remedies;
  for (const finding& item : found) {
    if (item.level != severity::error) continue;
    problems += (problems.empty() ? "" : "; ") + item.message;
    remedies += (remedies.empty() ? "" : "; ") + item.remedy;

    // Only a resource has this option. The agent and `vow doctor` report the same findings.
    if (item.code == codes::commits_not_durable || item.code == codes::torn_pages)
      remedies += "; or, for tests, allow it with options::allow_non_durable";
  }
  if (!problems.empty()) throw failures::misconfigured(problems, remedies);
}

std::vector<finding> check(const sql::connect_function& connect, const options& opts) {
  try {
    const auto first = connect();
    std::vector<finding> found = check(*first, opts);
    first->release_to_pool();
    return found;
  } catch (const error&) {
    throw;
  } catch (const std::exception& cause) {
    throw failures::connect_failed(sql::trimmed(cause.what()));
  }
}

std::vector<finding> diagnose(const sql::connect_function& connect, const options& opts) {
  std::vector<finding> found = check(connect, opts);
  for (finding& item : found) {
    if (!prevents_only_prepare(item)) continue;
    item.level = severity::warning;
    item.message += "; xa branches are rejected, but messages, saga steps, TCC, fences and snapshots work";
  }

  try {
    const auto conn = connect();
    conn->run("set session authorization default; reset role");
    check_automatic_rollback(*conn, found);
    check_owners(*conn, found);
    check_public_grants(*conn, found);
    check_logical_replication(*conn, found);
    for (const sql::TableSchema* schema : sql::table_schemas) check_own_table(*conn, *schema, found);

    const std::string tables = R"(
        select relname, exists (select from pg_catalog.pg_attribute where attrelid = t.oid and attname = {})
          from pg_catalog.pg_class t where relkind in ('r', 'p') and not relispartition and pg_table_is_visible(t.oid)
           and relnamespace <> 'pg_catalog'::regnamespace and left(relname, 4) <> 'vow_')";
    sdk::check_versions(conn->run(sql::substitute(tables, dialect.literal(opts.version_column))),
                        opts.version_column, found);
  } catch (const std::exception& cause) {
    throw failures::query_failed("checking the configuration", sql::trimmed(cause.what()));
  }
  return found;
}

}  // namespace vow::postgres
