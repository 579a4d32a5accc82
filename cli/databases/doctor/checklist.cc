#include "cli/databases/doctor/checklist.h"

#include <algorithm>

#include "common/errors/codes.h"

namespace vow::cli {
namespace {

std::vector<Check> checks_for(DatabaseUrl::Kind kind) {
  switch (kind) {
    case DatabaseUrl::Kind::postgres:
      return {{codes::postgresql_wrong_role_or_database, "permission to finish prepared transactions"},
              {codes::postgresql_max_prepared_transactions, "max_prepared_transactions"},
              {codes::cannot_list_prepared_transactions, "permission to list prepared transactions"},
              {codes::commits_not_durable, "fsync"},
              {codes::torn_pages, "full_page_writes"},
              {codes::postgresql_asynchronous_commit, "synchronous_commit"},
              {codes::database_version_unsupported, "version"},
              {codes::database_read_only, "server is writable"},
              {codes::database_proxy_or_pooler, "no connection pooler"},
              {codes::postgresql_idle_timeout, "session timeouts"},
              {codes::database_connection_limit, "connections"},
              {codes::replication_can_lose_writes, "replication"},
              {codes::postgresql_misconfigured, "no public write access to Vow's tables"}};
    case DatabaseUrl::Kind::mysql:
      return {{codes::database_version_unsupported, "version"},
              {codes::galera_or_group_replication, "no Galera cluster or group replication"},
              {codes::commits_not_durable, "innodb_flush_log_at_trx_commit"},
              {codes::database_read_only, "server is writable"},
              {codes::mysql_non_transactional_engine, "storage engines"},
              {codes::database_proxy_or_pooler, "no proxy"},
              {codes::cannot_list_prepared_transactions, "permission to list prepared transactions"},
              {codes::database_connection_limit, "connections"},
              {codes::torn_pages, "innodb_doublewrite"},
              {codes::replication_can_lose_writes, "replication"},
              {codes::gh_ost_or_spirit, "guards against gh-ost and Spirit"},
              {codes::unknown_reader_of_the_binary_log, "no unknown readers of the binary log"}};
    case DatabaseUrl::Kind::sqlite:
      return {{codes::database_version_unsupported, "library"},
              {codes::sqlite_cannot_open_file, "file"},
              {codes::sqlite_not_in_wal_mode, "journal"},
              {codes::commits_not_durable, "synchronous"},
              {codes::sqlite_encoding_not_utf_8, "encoding"},
              {codes::sqlite_connection_modified, "no temporary objects"},
              {codes::sqlite_special_table, "tables"},
              {codes::sqlite_wal_corruption_bug, "no known corruption bugs"},
              {codes::sqlite_guard_triggers_missing, "guard triggers"}};
  }
  return {};
}

}  // namespace

std::vector<Check> checklist(DatabaseUrl::Kind kind, const std::vector<finding>& findings) {
  std::vector<Check> checks = checks_for(kind);
  checks.push_back({codes::vow_branch, "table vow_branch"});
  checks.push_back({codes::vow_fence, "table vow_fence"});
  const bool has_markers = kind != DatabaseUrl::Kind::sqlite;
  checks.push_back(
      {codes::vow_xa_or_vow_expiry, has_markers ? "tables vow_xa and vow_expiry" : "table vow_expiry"});
  checks.push_back({codes::message_table_unavailable, "tables vow_outbox and vow_inbox"});
  if (has_markers) checks.push_back({codes::vow_resource, "table vow_resource"});

  for (const finding& item : findings) {
    auto it = std::ranges::find(checks, item.code, &Check::code);
    if (it == checks.end()) it = checks.insert(checks.end(), {item.code, "", {}});
    it->findings.push_back(item);
  }
  return checks;
}

}  // namespace vow::cli
