// Formatting of findings, and the schema checks shared by all adapters.
#include "vow/doctor.h"

#include <algorithm>
#include <array>

#include <fmt/ranges.h>

#include "participant-sdk/databases/doctor/schema_check.h"
#include "participant-sdk/databases/sql/values.h"

#include "vow/resource.h"

namespace vow {

std::string_view name(severity of) {
  return std::array{"error", "warning", "info"}.at(static_cast<std::size_t>(of));
}

std::vector<finding> doctor(resource& of) { return of.database_->examine(); }

std::string to_text(std::vector<finding> found) {
  if (found.empty()) return "no problems found\n";
  std::stable_sort(found.begin(), found.end(),
                   [](const finding& one, const finding& other) { return one.how < other.how; });
  std::string text;
  for (const finding& each : found) {
    text += std::string(name(each.how)) + " " + each.code + ": " + each.what + "\n";
    text += "    " + each.remedy + "\n";
  }
  return text;
}

namespace sdk {
namespace {

constexpr std::array columns{"xid",   "branch",  "nonce",      "kind",    "action",
                             "state", "payload", "created_at", "deadline"};

std::string missing_in(const std::vector<std::string>& there) {
  std::string missing;
  for (const char* each : columns) {
    if (std::find(there.begin(), there.end(), each) != there.end()) continue;
    missing += (missing.empty() ? "" : ", ") + std::string(each);
  }
  return missing;
}

}  // namespace

std::vector<finding> check_table(const table_facts& seen, const std::string& code) {
  const std::string how = seen.statement.empty() ? "run `vow doctor --fix`" : "run: " + seen.statement;
  if (!seen.exists && seen.may_be_made)
    return {{severity::tells, code, "there is no table vow_branch yet; it is created on first use",
             "no action is needed; to create it now, " + how}};
  if (!seen.exists)
    return {{severity::warns, code,
             "there is no table vow_branch, and this user cannot create it: actions (tcc, hooks) fail",
             "as the owner of the database, " + how}};
  if (const std::string missing = missing_in(seen.columns); !missing.empty())
    return {{severity::blocks, code,
             "the table vow_branch has no " + missing + ": it belongs to another version or application",
             "rename it if it is not Vow's. If it is, check that all its branches are finished and drop it; then " +
                 how}};
  if (!seen.may_be_used)
    return {
        {severity::blocks, code, "this user cannot read and write the table vow_branch",
         "as its owner, run: grant select, insert, update, delete on vow_branch to the connecting user"}};
  return {};
}

void check_versions(const sql::answer& tables, const std::string& column, std::vector<finding>& into) {
  std::vector<std::string> without;
  for (const auto& row : tables.rows) {
    if (!sql::is_true(row.at(1))) without.push_back(sql::text(row.at(0)));
  }
  if (without.empty() || without.size() == tables.rows.size()) return;
  std::ranges::sort(without);
  into.push_back(
      {severity::tells, "VOW-5166",
       fmt::format("expect() and advance() cannot be used on tables without the column {}: {}", column,
                   fmt::join(without, ", ")),
       "where they are needed, run: alter table ... add " + column + " bigint not null default 0"});
}

}  // namespace sdk
}  // namespace vow
