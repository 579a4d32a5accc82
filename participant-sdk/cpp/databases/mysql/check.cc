#include "participant-sdk/cpp/databases/mysql/check.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <utility>

#include "common/errors/codes.h"
#include "participant-sdk/cpp/databases/doctor/schema_check.h"
#include "participant-sdk/cpp/databases/mysql/binlog_tools.h"
#include "participant-sdk/cpp/databases/mysql/branch_table.h"
#include "participant-sdk/cpp/databases/mysql/error_mapping.h"
#include "participant-sdk/cpp/databases/sql/values.h"

#include "vow/error.h"

namespace vow::mysql {
namespace {

// Older servers roll a prepared branch back when its connection closes.
bool keeps_prepared(const ServerVersion& version) {
  return version.number >= (version.is_mariadb ? 10'05'00 : 5'07'07);
}

bool is_on(const Settings& variables, const std::string& name) {
  const auto found = variables.find(name);
  return found != variables.end() && (found->second == "ON" || found->second == "1");
}

std::string value_of(const Settings& variables, const std::string& name) {
  const auto found = variables.find(name);
  return found == variables.end() ? std::string() : found->second;
}

Settings read_settings(Session& conn) {
  const auto listed = conn.run(
      "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('innodb_flush_log_at_trx_commit', 'log_bin', "
      "'sync_binlog', 'default_storage_engine', 'read_only', 'super_read_only', 'wsrep_on', "
      "'group_replication_group_name', 'innodb_doublewrite', 'innodb_flush_method', "
      "'max_connections') OR Variable_name LIKE 'rpl_semi_sync%'");
  Settings variables;
  for (const auto& row : listed.rows) variables[sql::text(row.at(0))] = sql::text(row.at(1));

  // Only a user with the PROCESS privilege sees the replicas.
  const auto replicas =
      conn.run("SELECT COUNT(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'");
  variables["replicas"] = sql::text(replicas.rows.at(0).at(0));
  return variables;
}

// Checks the server's version, replication mode and writability.
void check_server(const Settings& variables, const std::string& version, std::vector<finding>& findings) {
  if (!keeps_prepared(ServerVersion::parse(version))) {
    findings.push_back({severity::error, codes::database_version_unsupported,
                        "server version " + version + " rolls back prepared transactions on disconnect",
                        "upgrade to MariaDB 10.5 or MySQL 5.7.7, or later"});
  }

  if (is_on(variables, "wsrep_on")) {
    findings.push_back(
        {severity::error, codes::galera_or_group_replication,
         "the server is a node of a Galera cluster (wsrep_on), which does not replicate prepared "
         "transactions",
         "use a server outside the cluster, with standard replication"});
  }

  if (!value_of(variables, "group_replication_group_name").empty()) {
    findings.push_back(
        {severity::warning, codes::galera_or_group_replication,
         "the server uses group replication, which is untested with Vow: a failover may lose prepared "
         "transactions",
         "use a server outside the group, or use single-primary mode and finish all prepared transactions "
         "before changing the primary"});
  }

  if (is_on(variables, "read_only") || is_on(variables, "super_read_only")) {
    findings.push_back({severity::error, codes::database_read_only,
                        "the server is read_only and may be a replica",
                        "connect to the primary, or SET GLOBAL read_only = 0"});
  }
}

// Checks for settings that can lose data on power failure.
void check_durability(const Settings& variables, std::vector<finding>& findings) {
  const std::string flush = value_of(variables, "innodb_flush_log_at_trx_commit");
  if (flush != "1") {
    findings.push_back(
        {severity::error, codes::commits_not_durable,
         "innodb_flush_log_at_trx_commit is " + flush + ": a power failure can lose prepared transactions",
         "SET GLOBAL innodb_flush_log_at_trx_commit = 1, and update the server's configuration file"});
  }

  const std::string method = value_of(variables, "innodb_flush_method");
  const bool skips_fsync = method == "nosync" || method == "O_DIRECT_NO_FSYNC";
  if (value_of(variables, "innodb_doublewrite") == "OFF" || skips_fsync) {
    findings.push_back({severity::warning, codes::torn_pages,
                        "innodb_doublewrite is " + value_of(variables, "innodb_doublewrite") +
                            " and innodb_flush_method " + method +
                            ": a power failure can cause torn pages and lose prepared transactions",
                        "set innodb_doublewrite = ON and innodb_flush_method = O_DIRECT in the server's "
                        "configuration, and restart it"});
  }

  if (is_on(variables, "log_bin") && value_of(variables, "sync_binlog") != "1") {
    findings.push_back({severity::warning, codes::replication_can_lose_writes,
                        "sync_binlog is " + value_of(variables, "sync_binlog") +
                            ": after a power failure, replicas may diverge from the primary",
                        "SET GLOBAL sync_binlog = 1, and update the server's configuration file"});
  }
}

// Checks that the server acknowledges only the writes that a replica has.
void check_replication(const Settings& variables, const ServerVersion& version,
                       std::vector<finding>& findings) {
  const bool has_new_names = variables.contains("rpl_semi_sync_source_enabled");
  const std::string prefix = has_new_names ? "rpl_semi_sync_source_" : "rpl_semi_sync_master_";
  if (!is_on(variables, prefix + "enabled")) {
    if (sql::number(value_of(variables, "replicas")) > 0) {
      findings.push_back({severity::info, codes::replication_can_lose_writes,
                          "replication is asynchronous: a failover can lose prepared transactions",
                          "enable semi-synchronous replication, or accept the risk"});
    }
    return;
  }

  const auto warn = [&](const std::string& name, const char* required) {
    findings.push_back(
        {severity::warning, codes::replication_can_lose_writes,
         name + " is " + value_of(variables, name) +
             ": the server can acknowledge a write that no replica has",
         "SET GLOBAL " + name + " = " + required + ", and update the server's configuration file"});
  };

  constexpr std::int64_t week_ms = 604'800'000;
  const std::string waits_alone = prefix + (has_new_names ? "wait_no_replica" : "wait_no_slave");
  if (sql::number(value_of(variables, prefix + "timeout")) < week_ms) warn(prefix + "timeout", "4294967295");
  if (value_of(variables, prefix + "wait_point") != "AFTER_SYNC") warn(prefix + "wait_point", "AFTER_SYNC");
  if (!is_on(variables, waits_alone)) warn(waits_alone, "ON");

  if (version.is_mariadb) {
    findings.push_back(
        {severity::info, codes::replication_can_lose_writes,
         "a failover of MariaDB can lose prepared transactions, even with semi-synchronous replication",
         "prefer a restart to a failover; see docs/operate/runbooks/database-failover.md"});
  }
}

// A branch may hold its connection until phase two.
void check_connection_limit(const Settings& variables, std::uint32_t pool_size,
                            std::vector<finding>& findings) {
  const std::string text = value_of(variables, "max_connections");
  const unsigned long limit = std::strtoul(text.c_str(), nullptr, 10);
  if (text.empty() || limit > pool_size) return;
  findings.push_back({severity::warning, codes::database_connection_limit,
                      "the server allows " + text + " connections, and one process may hold " +
                          std::to_string(pool_size) + ", each until its branch finishes",
                      "SET GLOBAL max_connections = " + std::to_string(4 * pool_size) +
                          ", and update the server's configuration file; or lower the size of the pool"});
}

void check_tables(Session& conn, std::vector<finding>& findings) {
  const auto others = conn.run(
      "SELECT table_name, engine FROM information_schema.tables WHERE table_schema = DATABASE() "
      "AND table_type = 'BASE TABLE' AND engine <> 'InnoDB' ORDER BY table_name LIMIT 6");
  if (others.rows.empty()) return;

  std::string names;
  for (const auto& row : others.rows) {
    names += (names.empty() ? "" : ", ") + sql::text(row.at(0)) + " (" + sql::text(row.at(1)) + ")";
  }
  findings.push_back({severity::warning, codes::mysql_non_transactional_engine,
                      "changes to these tables cannot be prepared or rolled back: " + names,
                      "ALTER TABLE ... ENGINE = InnoDB, or keep them out of transactions"});
}

// Detects a proxy by comparing the session ID from the handshake with the server's. MySQL's handshake carries
// only the low 32 bits.
void check_proxy(Session& conn, std::vector<finding>& findings) {
  const std::int64_t server_id =
      sql::number(conn.run("SELECT CONNECTION_ID() & 0xffffffff").rows.at(0).at(0));
  const std::int64_t handshake_id = conn.driver().session_id() & 0xffffffff;
  if (server_id == handshake_id) return;

  findings.push_back(
      {severity::error, codes::database_proxy_or_pooler,
       "a proxy (such as MaxScale or ProxySQL) is in front of the server and may route the statements of one "
       "branch to several servers or sessions",
       "connect directly to the server, or pin each connection to one session on the primary"});
}

void check_privileges(Session& conn, std::vector<finding>& findings) {
  if (const auto problem = conn.try_run("XA RECOVER")) {
    findings.push_back({severity::error, codes::cannot_list_prepared_transactions,
                        std::string("this user is not allowed to list prepared transactions (XA RECOVER: ") +
                            problem->message + ")",
                        "on MySQL 8: GRANT XA_RECOVER_ADMIN ON *.* TO the user"});
  }

  if (conn.is_mariadb()) return;
  if (const auto problem = conn.try_run("SELECT COUNT(*) FROM performance_schema.data_lock_waits")) {
    findings.push_back(
        {severity::warning, codes::database_access_denied,
         std::string("cross-database deadlocks cannot be detected and last until a lock timeout (") +
             problem->message + ")",
         "GRANT SELECT ON performance_schema.* TO the user"});
  }
}

// Checks the columns of one of Vow's tables and the user's privileges on it.
std::vector<finding> check_own_table(Session& conn, const sql::TableSchema& schema) {
  sdk::TableInfo table;
  table.schema = &schema;
  table.statement = schema.mysql;

  const char* const columns =
      "SELECT column_name FROM information_schema.columns "
      "WHERE table_schema = DATABASE() AND table_name = '{}'";
  for (const auto& row : conn.run(sql::substitute(columns, schema.name)).rows) {
    table.columns.push_back(sql::text(row.at(0)));
  }
  table.exists = !table.columns.empty();

  const auto may_run = [&](const std::string& pattern) {
    return !conn.try_run(sql::substitute(pattern, schema.name));
  };
  if (table.exists && schema.privileges == "select") {
    table.can_access = may_run("SELECT 1 FROM {} WHERE 1 = 0");
  } else if (table.exists) {
    const std::string column(schema.columns.substr(0, schema.columns.find(' ')));
    table.can_access = may_run("INSERT INTO {0} SELECT * FROM {0} WHERE 1 = 0") &&
                       may_run("UPDATE {} SET " + column + " = " + column + " WHERE 1 = 0") &&
                       (!schema.privileges.ends_with("delete") || may_run("DELETE FROM {} WHERE 1 = 0"));
  } else {
    // PREPARE checks the privilege without running the statement.
    table.can_create = may_run("PREPARE vow_check FROM 'CREATE TABLE {} (a INT)'");
    if (table.can_create) conn.run("DEALLOCATE PREPARE vow_check");
  }
  return sdk::check_table(table);
}

}  // namespace

std::vector<finding> check_settings(const Settings& variables, const std::string& version,
                                    const options& opts) {
  std::vector<finding> findings;
  check_server(variables, version, findings);
  check_durability(variables, findings);
  check_replication(variables, ServerVersion::parse(version), findings);
  check_connection_limit(variables, opts.max_connections, findings);

  const std::string engine = value_of(variables, "default_storage_engine");
  if (engine != "InnoDB") {
    findings.push_back(
        {severity::warning, codes::mysql_non_transactional_engine,
         "default_storage_engine is " + engine + ", which does not support transactions",
         "SET GLOBAL default_storage_engine = InnoDB, and update the server's configuration file"});
  }
  return findings;
}

std::optional<bool> is_replica(const sql::RunFunction& run) {
  const std::string version = sql::text(run("SELECT VERSION()").rows.at(0).at(0));

  // The primary of a replication group has channels too.
  const char* const query = ServerVersion::parse(version).is_mariadb
                                ? "SHOW ALL SLAVES STATUS"
                                : "SELECT 1 FROM performance_schema.replication_applier_status WHERE "
                                  "channel_name NOT LIKE 'group_replication_%'";
  try {
    return !run(query).rows.empty();
  } catch (const sql::failure& cause) {
    if (!is_access_denied(cause.info())) throw;
    return std::nullopt;
  }
}

std::vector<finding> check(Session& conn, const options& opts) {
  std::vector<finding> findings =
      check_settings(read_settings(conn), sql::text(conn.run("SELECT VERSION()").rows.at(0).at(0)), opts);
  check_proxy(conn, findings);
  check_privileges(conn, findings);
  return findings;
}

std::vector<finding> diagnose(Session& conn, const options& opts) {
  std::vector<finding> findings = check(conn, opts);
  const sql::RunFunction run = [&](const std::string& query) { return conn.run(query); };
  if (is_replica(run).value_or(false)) {
    findings.push_back(
        {severity::warning, codes::database_read_only, "the server is configured as a replica",
         "connect to the primary, unless this is the active server of a circular replication"});
  }

  for (finding& item : to_findings(find_binlog_tools(run, opts.trusted_binlog_readers))) {
    findings.push_back(std::move(item));
  }
  for (finding& item : check_binlog_privileges(run)) findings.push_back(std::move(item));

  check_tables(conn, findings);
  for (const sql::TableSchema* schema : sql::table_schemas) {
    for (finding& item : check_own_table(conn, *schema)) findings.push_back(std::move(item));
  }

  const std::string tables =
      "SELECT table_name, MAX(column_name = {}) FROM information_schema.columns "
      "WHERE table_schema = DATABASE() AND table_name IN (SELECT table_name FROM information_schema.tables "
      "WHERE table_schema = DATABASE() AND table_type = 'BASE TABLE') "
      "AND LEFT(table_name, 4) <> 'vow_' GROUP BY table_name";
  sdk::check_versions(conn.run(sql::substitute(tables, dialect.literal(opts.version_column))),
                      opts.version_column, findings);
  return findings;
}

void throw_if_unusable(const std::vector<finding>& findings, const options& opts,
                       const std::string& database) {
  for (const finding& item : findings) {
    const bool is_accepted = std::find(opts.ignored_findings.begin(), opts.ignored_findings.end(),
                                       item.code) != opts.ignored_findings.end();
    if (item.level != severity::error || is_accepted) continue;

    // The pools reject a read-only server in any case.
    const char* const alternative =
        item.code == codes::database_read_only
            ? ""
            : "; or accept the risk by adding this code to options::ignored_findings";
    throw misuse({.code = item.code,
                  .message = "the database " + database + " is misconfigured: " + item.message,
                  .remedy = item.remedy + alternative,
                  .xid = {}});
  }
}

}  // namespace vow::mysql
