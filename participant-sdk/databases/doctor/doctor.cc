// Formatting of findings, and the schema checks shared by all adapters.
#include "vow/doctor.h"

#include <algorithm>
#include <array>

#include <fmt/ranges.h>

#include "participant-sdk/databases/doctor/schema_check.h"
#include "participant-sdk/databases/sql/values.h"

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

constexpr std::array columns{"xid",   "branch",  "nonce",      "kind",    "action",
                             "state", "payload", "created_at", "deadline"};

std::string missing_columns(const std::vector<std::string>& present) {
  std::string missing;
  for (const char* item : columns) {
    if (std::find(present.begin(), present.end(), item) != present.end()) continue;
    missing += (missing.empty() ? "" : ", ") + std::string(item);
  }
  return missing;
}

}  // namespace

std::vector<finding> check_table(const table_info& table, const std::string& code) {
  const std::string fix = table.statement.empty() ? "run `vow doctor --fix`" : "run: " + table.statement;
  if (!table.exists && table.can_create)
    return {{severity::info, code, "there is no table vow_branch yet; it is created on first use",
             "no action is needed; to create it now, " + fix}};
  if (!table.exists)
    return {{severity::warning, code,
             "there is no table vow_branch, and this user cannot create it: actions (tcc, hooks) fail",
             "as the owner of the database, " + fix}};
  if (const std::string missing = missing_columns(table.columns); !missing.empty())
    return {{severity::error, code,
             "the table vow_branch has no " + missing + ": it belongs to another version or application",
             "rename it if it is not Vow's. If it is, check that all its branches are finished and drop it; "
             "then " +
                 fix}};
  if (!table.can_access)
    return {{severity::error, code, "this user cannot read and write the table vow_branch",
             "as its owner, run: grant select, insert, update, delete on vow_branch to the connecting user"}};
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
      {severity::info, "VOW-5166",
       fmt::format("expect() and advance() cannot be used on tables without the column {}: {}", column,
                   fmt::join(without, ", ")),
       "where they are needed, run: alter table ... add " + column + " bigint not null default 0"});
}

}  // namespace sdk
}  // namespace vow
