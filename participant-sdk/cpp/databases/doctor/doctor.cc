// Formatting of findings, and the schema checks shared by all adapters.
#include "vow/doctor.h"

#include <algorithm>
#include <array>
#include <sstream>

#include <fmt/ranges.h>

#include "common/errors/codes.h"
#include "participant-sdk/cpp/databases/doctor/schema_check.h"
#include "participant-sdk/cpp/databases/sql/values.h"

#include "vow/resource.h"

namespace vow {

std::string_view name(severity level) {
  return std::array{"error", "warning", "info"}.at(static_cast<std::size_t>(level));
}

std::vector<finding> doctor(resource& target) { return target.database_->diagnose(); }

std::string to_string(std::vector<finding> findings) {
  if (findings.empty()) return "no problems found\n";
  std::stable_sort(findings.begin(), findings.end(),
                   [](const finding& a, const finding& b) { return a.level < b.level; });

  std::string text;
  for (const finding& item : findings) {
    text += std::string(name(item.level)) + " " + item.code + ": " + item.message + "\n";
    text += "    " + item.remedy + "\n";
  }
  return text;
}

namespace sdk {
namespace {

std::string missing_columns(const TableInfo& table) {
  std::string missing;
  std::istringstream expected{std::string(table.schema->columns)};
  for (std::string column; expected >> column;) {
    if (std::ranges::count(table.columns, column) == 0) missing += (missing.empty() ? "" : ", ") + column;
  }
  return missing;
}

}  // namespace

std::vector<finding> check_table(const TableInfo& table) {
  const sql::TableSchema& schema = *table.schema;
  const std::string code(schema.code);
  const severity unusable = schema.is_written_by_work ? severity::warning : severity::error;
  const std::string fix = table.statement.empty() ? "run `vow doctor --fix`" : "run: " + table.statement;

  // Most users of a database never read this table, so lacking it is no problem in itself.
  if (schema.is_for_agents && !(table.exists && table.can_access)) {
    return {{severity::info, code,
             fmt::format("the table {} is missing, or this user cannot read it; only {} need it", schema.name,
                         schema.needed_by),
             fmt::format("`vow agent` creates it; grant {} on {} to the users of stateless participants",
                         schema.privileges, schema.name),
             table.exists ? std::string() : std::string(schema.name)}};
  }

  if (!table.exists && table.can_create) {
    return {{severity::info, code,
             fmt::format("there is no table {} yet; it is created on first use", schema.name),
             "no action is needed; to create it now, " + fix, std::string(schema.name)}};
  }
  if (!table.exists) {
    return {{severity::warning, code,
             fmt::format("there is no table {}, and this user cannot create it: {} fail", schema.name,
                         schema.needed_by),
             "as the owner of the database, " + fix, std::string(schema.name)}};
  }

  const std::string missing = missing_columns(table);
  if (!missing.empty()) {
    return {{unusable, code,
             fmt::format("the table {} has no {}: it belongs to another version or application", schema.name,
                         missing),
             "rename it if it is not Vow's. If it is, check that all its branches are finished and drop it; "
             "then " +
                 fix}};
  }

  if (!table.can_access) {
    return {{unusable, code, fmt::format("this user cannot read and write the table {}", schema.name),
             fmt::format("as its owner, run: grant {} on {} to the connecting user", schema.privileges,
                         schema.name)}};
  }
  return {};
}

void check_versions(const sql::query_result& tables, const std::string& column,
                    std::vector<finding>& findings) {
  std::vector<std::string> without;
  for (const auto& row : tables.rows) {
    if (!sql::is_true(row.at(1))) without.push_back(sql::text(row.at(0)));
  }
  if (without.empty() || without.size() == tables.rows.size()) return;

  std::ranges::sort(without);
  findings.push_back(
      {severity::info, codes::tables_without_version_column,
       fmt::format(
           "expect_version() and advance_version() cannot be used on tables without the column {}: {}",
           column, fmt::join(without, ", ")),
       "where they are needed, run: alter table ... add " + column + " bigint not null default 0"});
}

}  // namespace sdk
}  // namespace vow
