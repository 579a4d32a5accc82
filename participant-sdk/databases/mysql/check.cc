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

  // `text` is what VERSION() returns.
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

// Whether the server keeps what is prepared, also in a cluster, and whether it takes changes.
void judge_server(const settings& all, const std::string& version, std::vector<finding>& found) {
  if (!server_version::parse(version).keeps_prepared()) {
    found.push_back(
        {severity::blocks, "VOW-5130",
         "the server, version " + version + ", forgets prepared transactions when their connection closes",
         "upgrade to MariaDB 10.5 or MySQL 5.7.7, or later"});
  }
  if (is_on(all, "wsrep_on")) {
    found.push_back({severity::blocks, "VOW-5131",
                     "the server is a node of a Galera cluster (wsrep_on), which does not replicate prepared "
                     "transactions",
                     "use a server outside of the cluster, with ordinary replication"});
  }
  if (!value_of(all, "group_replication_group_name").empty()) {
    found.push_back(
        {severity::warns, "VOW-5142",
         "the server is a member of a replication group: whether one that takes over has all "
         "that is prepared was never tried with Vow",
         "use a server outside of the group; or a single primary, and end what is prepared before "
         "it is changed"});
  }
  if (is_on(all, "read_only") || is_on(all, "super_read_only")) {
    found.push_back({severity::blocks, "VOW-5133", "the server is read_only: probably a replica",
                     "connect to the primary, or SET GLOBAL read_only = 0"});
  }
}

// Settings with which a loss of power can destroy data.
void judge_memory(const settings& all, std::vector<finding>& found) {
  const std::string flush = value_of(all, "innodb_flush_log_at_trx_commit");
  if (flush != "1") {
    found.push_back(
        {severity::blocks, "VOW-5132",
         "innodb_flush_log_at_trx_commit is " + flush + ": what is prepared may be lost with the power",
         "SET GLOBAL innodb_flush_log_at_trx_commit = 1, and the same in the server's configuration"});
  }
  const std::string method = value_of(all, "innodb_flush_method");
  if (value_of(all, "innodb_doublewrite") == "OFF" || method == "nosync" || method == "O_DIRECT_NO_FSYNC") {
    found.push_back({severity::warns, "VOW-5143",
                     "innodb_doublewrite is " + value_of(all, "innodb_doublewrite") +
                         " and innodb_flush_method " + method +
                         ": a loss of power can tear pages, and what is prepared with them",
                     "set innodb_doublewrite = ON and innodb_flush_method = O_DIRECT in the server's "
                     "configuration, and restart it"});
  }
  if (is_on(all, "log_bin") && value_of(all, "sync_binlog") != "1") {
    found.push_back({severity::warns, "VOW-5134",
                     "sync_binlog is " + value_of(all, "sync_binlog") +
                         ": after a loss of power, replicas may differ from what was prepared and committed",
                     "SET GLOBAL sync_binlog = 1, and the same in the server's configuration"});
  }
}

// Each branch holds its connection until it is ended.
void judge_room(const settings& all, std::uint32_t wanted, std::vector<finding>& found) {
  const std::string text = value_of(all, "max_connections");
  const unsigned long room = std::strtoul(text.c_str(), nullptr, 10);
  if (text.empty() || room > wanted) return;
  found.push_back({severity::warns, "VOW-5141",
                   "the server takes " + text + " connections, and one process may hold " +
                       std::to_string(wanted) + ", each until its branch is ended",
                   "SET GLOBAL max_connections = " + std::to_string(4 * wanted) +
                       ", and the same in the server's configuration; or lower options::connections_max"});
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
                   "changes of these tables cannot be rolled back nor prepared: " + names,
                   "ALTER TABLE ... ENGINE = InnoDB, or keep them out of transactions"});
}

// A proxy sends its own session number in its greeting; the server behind it has another one. The greeting of
// MySQL has only 32 bits of the number.
void check_proxy(session& on, std::vector<finding>& found) {
  const std::int64_t behind = sql::number(on.run("SELECT CONNECTION_ID() & 0xffffffff").rows.at(0).at(0));
  const std::int64_t greeted = on.connection().number() & 0xffffffff;
  if (behind == greeted) return;
  found.push_back(
      {severity::blocks, "VOW-5137",
       "a proxy (such as MaxScale or ProxySQL) stands before the server: it may send the statements of one "
       "branch to several servers or sessions",
       "connect to the server itself, or to a listener that gives each connection one session of the "
       "primary, and accept VOW-5137"});
}

void check_rights(session& on, std::vector<finding>& found) {
  if (const auto problem = on.try_run("XA RECOVER")) {
    found.push_back(
        {severity::blocks, "VOW-5138",
         std::string("this user may not list what is prepared (XA RECOVER: ") + problem->words + ")",
         "on MySQL 8: GRANT XA_RECOVER_ADMIN ON *.* TO the user"});
  }
  if (const auto problem = on.try_run("SELECT COUNT(*) FROM information_schema.innodb_trx")) {
    found.push_back(
        {severity::warns, "VOW-5139",
         std::string("branches that changed nothing cannot be told, and are prepared like others (") +
             problem->words + ")",
         "GRANT PROCESS ON *.* TO the user, or set find_read_only to false, which spares a round trip"});
  }
  if (on.server().is_mariadb) return;
  if (const auto problem = on.try_run("SELECT COUNT(*) FROM performance_schema.data_lock_waits")) {
    found.push_back(
        {severity::warns, "VOW-5145",
         std::string("deadlocks with other databases are not found, and end by the time limits of locks (") +
             problem->words + ")",
         "GRANT SELECT ON performance_schema.* TO the user"});
  }
}

// What the user may do with the table vow_branch, and whether it is the one of this version.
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
         "tables are made with the engine " + engine + " unless they name another: it cannot be rolled back",
         "SET GLOBAL default_storage_engine = InnoDB, and the same in the server's configuration"});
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
                  .what = "the database " + database + " cannot be used as it is: " + each.what,
                  .hint = each.remedy + "; or take the risk expressly, with this code in options.accept",
                  .xid = {}});
  }
}

}  // namespace vow::mysql
