#include "coordinator/cli/inspect/seata_branches.h"

#include <iterator>
#include <sstream>

#include <Poco/Base64Decoder.h>
#include <Poco/Base64Encoder.h>
#include <Poco/Exception.h>
#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/types/xid.h"
#include "participant-sdk/cpp/databases/sql/branch_table.h"

namespace vow::cli {
namespace {

// An XA id of Seata has this format id, the xid as its global part, and "-<branch id>" as its qualifier.
constexpr std::string_view seata_format_id = "9752";

struct SeataTable {
  std::string_view name;
  std::string_view mode;
  std::string_view status_column;
  std::string_view time_column;
  int prepared_status;
  std::string_view committed_status;  // empty if a commit deletes the row
};
constexpr SeataTable seata_tables[] = {{"undo_log", "at", "log_status", "log_created", 0, ""},
                                       {"tcc_fence_log", "tcc", "status", "gmt_modified", 1, "2"}};

std::string encode_gid_part(const std::string& bytes) {
  std::ostringstream text;
  Poco::Base64Encoder encoder(text);
  encoder.rdbuf()->setLineLength(0);
  encoder << bytes;
  encoder.close();
  return text.str();
}

// Returns an empty string if `text` is not Base64.
std::string decode_gid_part(std::string_view text) {
  std::istringstream input{std::string(text)};
  Poco::Base64Decoder decoder(input);
  try {
    return std::string(std::istreambuf_iterator<char>(decoder), std::istreambuf_iterator<char>());
  } catch (const Poco::Exception&) {
    return {};
  }
}

// Accepts only digits and xids, so that the result is safe in a statement.
std::optional<preparation> make_seata_id(std::string_view xid, std::string_view branch_id) {
  const bool is_decimal = !branch_id.empty() && branch_id.find_first_not_of("0123456789") == branch_id.npos;
  if (!is_decimal || !txn::parse_xid(xid)) return std::nullopt;
  return preparation{std::string(xid), std::string(branch_id), 0};
}

// Parses the global part of an XA id, followed by its qualifier.
std::optional<preparation> parse_xa_data(std::string_view data) {
  constexpr std::size_t size = txn::Xid::text_size;
  if (data.size() <= size || data[size] != '-') return std::nullopt;
  return make_seata_id(data.substr(0, size), data.substr(size + 1));
}

std::vector<PreparedBranch> prepared_xa_branches(sql::connection& connection, DatabaseUrl::Kind kind) {
  std::vector<PreparedBranch> branches;
  if (kind == DatabaseUrl::Kind::mysql) {
    for (const auto& row : connection.run("XA RECOVER").rows) {
      const auto id = parse_xa_data(row.at(3).value_or(""));
      if (id && row.at(0).value_or("") == seata_format_id) branches.push_back({*id, "xa"});
    }
    return branches;
  }

  const sql::query_result listed = connection.run(R"(
      select gid, greatest(0, extract(epoch from statement_timestamp() - prepared) * 1000)::bigint
        from pg_catalog.pg_prepared_xacts where database = current_database() order by prepared)");
  for (const auto& row : listed.rows) {
    const auto age_ms = static_cast<std::int64_t>(parse_number(row.at(1).value_or("")).value_or(0));
    if (const auto id = parse_seata_gid(row.at(0).value_or(""))) {
      branches.push_back({*id, "xa", std::chrono::milliseconds(age_ms)});
    }
  }
  return branches;
}

// Checks the columns too, because an application may have its own table of that name.
bool has_seata_table(sql::connection& connection, DatabaseUrl::Kind kind, const SeataTable& table) {
  const std::string source =
      kind == DatabaseUrl::Kind::postgres
          ? fmt::format("pg_catalog.pg_attribute where attrelid = to_regclass('{}') and attname", table.name)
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
      if (const auto id = make_seata_id(row.at(0).value_or(""), row.at(1).value_or(""))) {
        branches.push_back({*id, std::string(table.mode), row.at(2).value_or("0") == table.committed_status});
      }
    }
  }
  return branches;
}

}  // namespace

std::string branch_label(const preparation& id) {
  return is_seata_branch(id) ? id.xid + "-" + id.branch : id.name();
}

// The driver joins the format id, the global part and the qualifier with "_", the last two in Base64.
std::optional<preparation> parse_seata_gid(std::string_view gid) {
  const std::size_t first = gid.find('_');
  const std::size_t last = gid.rfind('_');
  if (first == last || gid.substr(0, first) != seata_format_id) return std::nullopt;
  return parse_xa_data(decode_gid_part(gid.substr(first + 1, last - first - 1)) +
                       decode_gid_part(gid.substr(last + 1)));
}

std::string seata_xa_statement(DatabaseUrl::Kind kind, const preparation& id, bool commit) {
  const char* const verb = commit ? "COMMIT" : "ROLLBACK";
  if (kind == DatabaseUrl::Kind::mysql) {
    return fmt::format("XA {} '{}','-{}',{}", verb, id.xid, id.branch, seata_format_id);
  }
  return fmt::format("{} PREPARED '{}_{}_{}'", verb, seata_format_id, encode_gid_part(id.xid),
                     encode_gid_part("-" + id.branch));
}

std::vector<PreparedBranch> prepared_seata_branches(sql::connection& connection, DatabaseUrl::Kind kind,
                                                    std::set<std::string>& truncated) {
  std::vector<PreparedBranch> branches = prepared_xa_branches(connection, kind);
  const FinishedQuery query{.limit = max_listed_branches};
  for (FinishedBranch& row : read_seata_rows(connection, kind, /*is_prepared=*/true, query, &truncated)) {
    branches.push_back({.id = std::move(row.id), .mode = std::move(row.mode), .is_record = true});
  }
  return branches;
}

std::vector<FinishedBranch> finished_seata_branches(sql::connection& connection, DatabaseUrl::Kind kind,
                                                    const FinishedQuery& query) {
  return read_seata_rows(connection, kind, /*is_prepared=*/false, query);
}

}  // namespace vow::cli
