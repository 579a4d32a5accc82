#include "participant-sdk/databases/mysql/check.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <utility>

#include "participant-sdk/databases/doctor/schema_check.h"
#include "participant-sdk/databases/mysql/branch_table.h"
#include "participant-sdk/databases/sql/values.h"

#include "vow/error.h"

namespace vow::mysql {
namespace {

struct server_version {
  bool is_mariadb = false;
  int number = 0;  // 101119 is 10.11.19

  // Parses the result of VERSION().
  [[nodiscard]] static server_version parse(const std::string& text) {
    server_version version;
    version.is_mariadb = text.find("MariaDB") != std::string::npos;
    const char* at = text.c_str();
    for (const int weight : {10000, 100, 1}) {
      char* end = nullptr;
      version.number += static_cast<int>(std::strtol(at, &end, 10)) * weight;
      if (*end != '.') break;
      at = end + 1;
    }
    return version;
  }
  // Older servers roll a prepared branch back when its connection closes.
  [[nodiscard]] bool keeps_prepared() const { return number >= (is_mariadb ? 100500 : 50707); }
};

bool is_on(const settings& all, const std::string& name) {
  const auto found = all.find(name);
  return found != all.end() && (found->second == "ON" || found->second == "1");
}
std::string value_of(const settings& all, const std::string& name) {
  const auto found = all.find(name);
  return found == all.end() ? std::string() : found->second;
}

settings settings_of(session& on) {
  settings all;
  for (const auto& row :
       on.run("SHOW GLOBAL VARIABLES WHERE Variable_name IN ('innodb_flush_log_at_trx_commit', 'log_bin', "
              "'sync_binlog', 'default_storage_engine', 'read_only', 'super_read_only', 'wsrep_on', "
              "'group_replication_group_name', 'innodb_doublewrite', 'innodb_flush_method', "
              "'max_connections')")
           .rows) {
    all[sql::text(row.at(0))] = sql::text(row.at(1));
  }
  return all;
}

// Checks the server's version, replication mode and writability.
void judge_server(const settings& all, const std::string& version, std::vector<finding>& found) {
  if (!server_version::parse(version).keeps_prepared()) {
    found.push_back(
        {severity::blocks, "VOW-5130",
         "server version " + version + " rolls back prepared transactions on disconnect",
         "upgrade to MariaDB 10.5 or MySQL 5.7.7, or later"});
  }
  if (is_on(all, "wsrep_on")) {
    found.push_back({severity::blocks, "VOW-5131",
                     "the server is a node of a Galera cluster (wsrep_on), which does not replicate prepared "
                     "transactions",
                     "use a server outside the cluster, with standard replication"});
  }
  if (!value_of(all, "group_replication_group_name").empty()) {
    found.push_back(
        {severity::warns, "VOW-5142",
         "the server uses group replication, which is untested with Vow: a failover may lose prepared "
         "transactions",
         "use a server outside the group, or use single-primary mode and finish all prepared transactions "
         "before changing the primary"});
  }
  if (is_on(all, "read_only") || is_on(all, "super_read_only")) {
    found.push_back({severity::blocks, "VOW-5133", "the server is read_only and may be a replica",
                     "connect to the primary, or SET GLOBAL read_only = 0"});
  }
}

// Checks for settings that can lose data on power failure.
void judge_memory(const settings& all, std::vector<finding>& found) {
  const std::string flush = value_of(all, "innodb_flush_log_at_trx_commit");
  if (flush != "1") {
    found.push_back(
        {severity::blocks, "VOW-5132",
         "innodb_flush_log_at_trx_commit is " + flush + ": a power failure can lose prepared transactions",
         "SET GLOBAL innodb_flush_log_at_trx_commit = 1, and update the server's configuration file"});
  }
  const std::string method = value_of(all, "innodb_flush_method");
  if (value_of(all, "innodb_doublewrite") == "OFF" || method == "nosync" || method == "O_DIRECT_NO_FSYNC") {
    found.push_back({severity::warns, "VOW-5143",
                     "innodb_doublewrite is " + value_of(all, "innodb_doublewrite") +
                         " and innodb_flush_method " + method +
                         ": a power failure can cause torn pages and lose prepared transactions",
                     "set innodb_doublewrite = ON and innodb_flush_method = O_DIRECT in the server's "
                     "configuration, and restart it"});
  }
  if (is_on(all, "log_bin") && value_of(all, "sync_binlog") != "1") {
    found.push_back({severity::warns, "VOW-5134",
                     "sync_binlog is " + value_of(all, "sync_binlog") +
                         ": after a power failure, replicas may diverge from the primary",
                     "SET GLOBAL sync_binlog = 1, and update the server's configuration file"});
  }
}

// A branch may hold its connection until phase two.
void judge_room(const settings& all, std::uint32_t wanted, std::vector<finding>& found) {
  const std::string text = value_of(all, "max_connections");
  const unsigned long room = std::strtoul(text.c_str(), nullptr, 10);
  if (text.empty() || room > wanted) return;
  found.push_back({severity::warns, "VOW-5141",
                   "the server allows " + text + " connections, and one process may hold " +
                       std::to_string(wanted) + ", each until its branch finishes",
                   "SET GLOBAL max_connections = " + std::to_string(4 * wanted) +
                       ", and update the server's configuration file; or lower options::max_connections"});
}

void check_tables(session& on, std::vector<finding>& found) {
  const auto others =
      on.run(
            "SELECT table_name, engine FROM information_schema.tables WHERE table_schema = DATABASE() "
            "AND table_type = 'BASE TABLE' AND engine <> 'InnoDB' ORDER BY table_name LIMIT 6")
          .rows;
  if (others.empty()) return;
  std::string names;
  for (const auto& row : others)
    names += (names.empty() ? "" : ", ") + sql::text(row.at(0)) + " (" + sql::text(row.at(1)) + ")";
  found.push_back({severity::warns, "VOW-5136",
                   "changes to these tables cannot be prepared or rolled back: " + names,
                   "ALTER TABLE ... ENGINE = InnoDB, or keep them out of transactions"});
}

// Detects a proxy by comparing the session ID from the handshake with the server's. MySQL's handshake carries
// only the low 32 bits.
void check_proxy(session& on, std::vector<finding>& found) {
  const std::int64_t behind = sql::number(on.run("SELECT CONNECTION_ID() & 0xffffffff").rows.at(0).at(0));
  const std::int64_t greeted = on.connection().number() & 0xffffffff;
  if (behind == greeted) return;
  found.push_back(
      {severity::blocks, "VOW-5137",
       "a proxy (such as MaxScale or ProxySQL) is in front of the server and may route the statements of one "
       "branch to several servers or sessions",
       "connect directly to the server, or pin each connection to one session on the "
       "primary, and add VOW-5137 to options::ignored_findings"});
}

void check_rights(session& on, std::vector<finding>& found) {
  if (const auto problem = on.try_run("XA RECOVER")) {
    found.push_back(
        {severity::blocks, "VOW-5138",
         std::string("this user is not allowed to list prepared transactions (XA RECOVER: ") + problem->words + ")",
         "on MySQL 8: GRANT XA_RECOVER_ADMIN ON *.* TO the user"});
  }
  if (const auto problem = on.try_run("SELECT COUNT(*) FROM information_schema.innodb_trx")) {
    found.push_back(
        {severity::warns, "VOW-5139",
         std::string("read-only branches cannot be detected and will be prepared (") +
             problem->words + ")",
         "GRANT PROCESS ON *.* TO the user, or set detect_read_only to false, which saves a round trip"});
  }
  if (on.server().is_mariadb) return;
  if (const auto problem = on.try_run("SELECT COUNT(*) FROM performance_schema.data_lock_waits")) {
    found.push_back(
        {severity::warns, "VOW-5145",
         std::string("cross-database deadlocks cannot be detected and last until a lock timeout (") +
             problem->words + ")",
         "GRANT SELECT ON performance_schema.* TO the user"});
  }
}

// Checks the schema of vow_branch and the user's privileges on it.
std::vector<finding> check_records(session& on) {
  sdk::table_facts seen;
  seen.statement = record_book::table_sql;
  for (const auto& row : on.run("SELECT column_name FROM information_schema.columns WHERE table_schema = "
                                "DATABASE() AND table_name = 'vow_branch'")
                             .rows)
    seen.columns.push_back(sql::text(row.at(0)));
  seen.exists = !seen.columns.empty();
  for (const char* use : {"SELECT 1 FROM vow_branch LIMIT 0", "DELETE FROM vow_branch WHERE 1 = 0",
                          "INSERT INTO vow_branch SELECT * FROM vow_branch WHERE 1 = 0",
                          "UPDATE vow_branch SET state = state WHERE 1 = 0"}) {
    if (seen.exists && on.try_run(use)) seen.may_be_used = false;
  }
  return sdk::check_table(seen, "VOW-5140");
}

}  // namespace

std::vector<finding> judge(const settings& all, const std::string& version, const options& with) {
  std::vector<finding> found;
  judge_server(all, version, found);
  judge_memory(all, found);
  judge_room(all, with.connections_max, found);
  if (const std::string engine = value_of(all, "default_storage_engine"); engine != "InnoDB") {
    found.push_back(
        {severity::warns, "VOW-5135",
         "default_storage_engine is " + engine + ", which does not support transactions",
         "SET GLOBAL default_storage_engine = InnoDB, and update the server's configuration file"});
  }
  return found;
}

std::vector<finding> check(session& on, const options& with) {
  std::vector<finding> found =
      judge(settings_of(on), sql::text(on.run("SELECT VERSION()").rows.at(0).at(0)), with);
  check_proxy(on, found);
  check_rights(on, found);
  check_tables(on, found);
  return found;
}

std::vector<finding> examine(session& on, const options& with) {
  std::vector<finding> found = check(on, with);
  for (finding& each : check_records(on)) found.push_back(std::move(each));
  const std::string tables =
      "SELECT table_name, MAX(column_name = {}) FROM information_schema.columns WHERE table_schema = "
      "DATABASE() AND "
      "table_name IN (SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND "
      "table_type = 'BASE TABLE') AND LEFT(table_name, 4) <> 'vow_' GROUP BY table_name";
  sdk::check_versions(on.run(sql::with(tables, dialect.literal(with.version_column))), with.version_column,
                      found);
  return found;
}

void refuse_unusable(const std::vector<finding>& found, const options& with, const std::string& database) {
  for (const finding& each : found) {
    const bool is_accepted =
        std::find(with.accept.begin(), with.accept.end(), each.code) != with.accept.end();
    if (each.how != severity::blocks || is_accepted) continue;
    throw misuse({.code = each.code,
                  .what = "the database " + database + " is misconfigured: " + each.what,
                  .hint = each.remedy + "; or accept the risk by adding this code to options::ignored_findings",
                  .xid = {}});
  }
}

}  // namespace vow::mysql
