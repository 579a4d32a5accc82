#include "cli/databases/doctor/guard_views.h"

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/errors/codes.h"

namespace vow::cli {
namespace {

constexpr std::size_t max_table_name_bytes = 64;
constexpr std::size_t max_listed_tables = 4;

// The copy of gh-ost, and the checkpoint of Spirit. Spirit's copy has the name that pt-online-schema-change needs.
constexpr std::array<std::string_view, 2> guarded_suffixes{"_gho", "_chkpnt"};
// Spirit uses this checkpoint instead if it changes several tables together.
constexpr const char* shared_checkpoint = "_spirit_checkpoint";

// Returns true for a table that one of the three tools has created. Such tables come and go, and need no guard.
bool belongs_to_schema_tool(std::string_view table) {
  constexpr std::array<std::string_view, 7> suffixes{"_gho", "_ghc", "_ghk",   "_del",
                                                     "_new", "_old", "_chkpnt"};
  if (table.starts_with("_spirit_")) return true;
  return table.starts_with('_') &&
         std::ranges::any_of(suffixes, [&](std::string_view suffix) { return table.ends_with(suffix); });
}

// Returns the names of a table's guards. Both tools shorten a long name by bytes. If that splits a character, the server
// rejects the name, which stops the tool without a guard.
std::vector<std::string> guard_names(const std::string& table) {
  std::vector<std::string> names{shared_checkpoint};
  for (const std::string_view suffix : guarded_suffixes) {
    const std::size_t length = max_table_name_bytes - 1 - suffix.size();
    const bool splits_character = table.size() > length && (table[length] & 0xC0) == 0x80;
    if (!splits_character) names.push_back(fmt::format("_{}{}", table.substr(0, length), suffix));
  }
  return names;
}

struct GuardSurvey {
  bool has_guards = false;
  std::set<std::string> missing_views;
  std::vector<std::string> unguarded_tables;
};

// Vow's own tables need guards too: a copy of vow_xa or vow_outbox would gain the rows of rolled-back branches.
GuardSurvey survey_guards(ParticipantDatabase& database) {
  const sql::query_result found = database.query(
      "SELECT table_name, table_type = 'VIEW' FROM information_schema.tables WHERE table_schema = DATABASE() "
      "AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED', 'VIEW') LIMIT 1000000");

  std::set<std::string> tables;
  std::set<std::string> views;
  for (const auto& row : found.rows) {
    const std::string name = sql::text(row.at(0));
    if (sql::is_true(row.at(1))) {
      views.insert(name);
    } else if (!belongs_to_schema_tool(name)) {
      tables.insert(name);
    }
  }

  GuardSurvey survey;
  for (const std::string& table : tables) {
    bool is_guarded = true;
    for (const std::string& name : guard_names(table)) {
      if (views.contains(name)) {
        survey.has_guards = true;
      } else {
        survey.missing_views.insert(name);
        is_guarded = false;
      }
    }
    if (!is_guarded) survey.unguarded_tables.push_back(table);
  }
  return survey;
}

std::string summarize_tables(std::vector<std::string> tables) {
  if (tables.size() <= max_listed_tables) return fmt::format("{}", fmt::join(tables, ", "));

  const std::size_t omitted = tables.size() - max_listed_tables;
  tables.resize(max_listed_tables);
  return fmt::format("{} and {} more", fmt::join(tables, ", "), omitted);
}

}  // namespace

std::optional<finding> check_guard_views(ParticipantDatabase& database) {
  const GuardSurvey survey = survey_guards(database);
  if (survey.unguarded_tables.empty()) return std::nullopt;

  return finding{survey.has_guards ? severity::warning : severity::info, codes::gh_ost_or_spirit,
                 "no guard views stop gh-ost and Spirit, which can corrupt these tables: " +
                     summarize_tables(survey.unguarded_tables),
                 "run `vow doctor --guard-tables`, once no agent or `vow doctor` of release 0.2.0 uses this "
                 "database; see docs/operate/runbooks/change-a-schema.md"};
}

std::size_t create_guard_views(ParticipantDatabase& database) {
  const GuardSurvey survey = survey_guards(database);

  // A view that runs with the rights of its definer would become invalid when that user is dropped.
  for (const std::string& name : survey.missing_views) {
    database.execute(fmt::format("CREATE SQL SECURITY INVOKER VIEW {} AS SELECT 1 AS {} LIMIT 0",
                                 sql::sql_quote(name, '`'), guard_column));
  }
  return survey.missing_views.size();
}

}  // namespace vow::cli
