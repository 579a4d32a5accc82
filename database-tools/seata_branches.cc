#include "database-tools/seata_branches.h"

#include <sstream>

#include <Poco/Base64Encoder.h>
#include <fmt/format.h>

#include "participant-sdk/cpp/databases/sql/branch_table.h"
#include "participant-sdk/cpp/databases/sql/seata.h"

namespace vow {
namespace {

struct SeataTable {
  std::string_view name;
  BranchMode mode;
  std::string_view status_column;
  std::string_view time_column;
  int prepared_status;
  std::string_view committed_status;  // empty if a commit deletes the row
};
constexpr SeataTable seata_tables[] = {{"undo_log", BranchMode::at, "log_status", "log_created", 0, ""},
                                       {"tcc_fence_log", BranchMode::tcc, "status", "gmt_modified", 1, "2"}};

std::string encode_gid_part(const std::string& bytes) {
  std::ostringstream text;
  Poco::Base64Encoder encoder(text);
  encoder.rdbuf()->setLineLength(0);
  encoder << bytes;
  encoder.close();
  return text.str();
}

std::vector<PreparedBranch> prepared_xa_branches(sql::connection& connection, DatabaseUrl::Kind kind) {
  std::vector<PreparedBranch> branches;
  if (kind == DatabaseUrl::Kind::mysql) {
    for (const auto& item : sql::list_seata_xa_in_mysql(connection))
      branches.push_back({item.id, BranchMode::xa});
  } else {
    for (const auto& item : sql::list_seata_xa_in_postgres(connection))
      branches.push_back({item.id, BranchMode::xa, item.age});
  }
  return branches;
}

// Checks the columns too, because an application may have its own table of that name.
bool has_seata_table(sql::connection& connection, DatabaseUrl::Kind kind, const SeataTable& table) {
  const std::string source =
      kind == DatabaseUrl::Kind::postgres
          ? fmt::format("pg_catalog.pg_attribute where attrelid = to_regclass('{}')::oid and attname",
                        table.name)
          : fmt::format(
                "information_schema.columns where table_schema = database() "
                "and table_name = '{}' and column_name",
                table.name);

  const sql::query_result found =
      connection.run(fmt::format("select count(*) from {} in ('xid', 'branch_id', '{}', '{}')", source,
                                 table.status_column, table.time_column));
  return found.rows.at(0).at(0) == "4";
}

std::vector<FinishedBranch> read_seata_rows(sql::connection& connection, DatabaseUrl::Kind kind,
                                            bool is_prepared, const FinishedQuery& query,
                                            std::set<std::string>* truncated = nullptr) {
  std::vector<FinishedBranch> branches;
  for (const SeataTable& table : seata_tables) {
    if (!has_seata_table(connection, kind, table)) continue;

    const sql::query_result listed = connection.run(
        fmt::format("select xid, branch_id, {0} from {1} where {0} {2} {3} and xid not like '%:%' and {4} "
                    "order by {5} desc limit {6}",
                    table.status_column, table.name, is_prepared ? "=" : "<>", table.prepared_status,
                    sql::xid_condition(query), table.time_column, query.limit));
    if (truncated != nullptr && listed.rows.size() >= query.limit) truncated->emplace(table.name);

    for (const auto& row : listed.rows) {
      if (const auto id = sql::make_seata_id(row.at(0).value_or(""), row.at(1).value_or(""))) {
        branches.push_back({*id, table.mode, row.at(2).value_or("0") == table.committed_status});
      }
    }
  }
  return branches;
}

}  // namespace

std::string branch_label(const preparation& id) {
  return is_seata_branch(id) ? id.xid + "-" + id.branch : id.name();
}

std::string seata_xa_statement(DatabaseUrl::Kind kind, const preparation& id, bool commit) {
  const char* const verb = commit ? "COMMIT" : "ROLLBACK";
  if (kind == DatabaseUrl::Kind::mysql) {
    return fmt::format("XA {} '{}','-{}',{}", verb, id.xid, id.branch, sql::seata_format_id);
  }
  return fmt::format("{} PREPARED '{}_{}_{}'", verb, sql::seata_format_id, encode_gid_part(id.xid),
                     encode_gid_part("-" + id.branch));
}

std::vector<PreparedBranch> prepared_seata_branches(sql::connection& connection, DatabaseUrl::Kind kind,
                                                    std::set<std::string>& truncated) {
  std::vector<PreparedBranch> branches = prepared_xa_branches(connection, kind);
  const FinishedQuery query{.limit = max_listed_branches};
  for (FinishedBranch& row : read_seata_rows(connection, kind, /*is_prepared=*/true, query, &truncated)) {
    branches.push_back({.id = std::move(row.id), .mode = row.mode, .is_record = true});
  }
  return branches;
}

std::vector<FinishedBranch> finished_seata_branches(sql::connection& connection, DatabaseUrl::Kind kind,
                                                    const FinishedQuery& query) {
  return read_seata_rows(connection, kind, /*is_prepared=*/false, query);
}

}  // namespace vow
