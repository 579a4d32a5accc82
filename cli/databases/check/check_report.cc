#include "cli/databases/check/check_report.h"

#include <fmt/format.h>
#include <fmt/ostream.h>
#include <fmt/ranges.h>

#include "common/base/strings.h"

namespace vow::cli {
namespace {

constexpr const char* unchecked_effects =
    "email, caches, queues, files, locks, other databases, and messages that a relay has already delivered";

std::string describe_table_change(const TableChange& change) {
  std::vector<std::string> counts;
  for (const auto& [rows, verb] : {std::pair(change.added, "added"), std::pair(change.changed, "changed"),
                                   std::pair(change.removed, "removed")}) {
    if (rows > 0) counts.push_back(fmt::format("{} {} {}", rows, rows == 1 ? "row" : "rows", verb));
  }
  return fmt::format("{}: {} ({})", change.table, fmt::join(counts, ", "), change.database);
}

}  // namespace

void CheckReport::note(const char* text) const {
  if (!context_.as_json()) context_.out << text << "\n" << std::flush;
}

void CheckReport::pass(const char* check, const std::string& message, const TableChanges& tables) {
  add("ok", "ok", check, message, "", tables);
}

void CheckReport::warn(const char* check, const std::string& message, const std::string& remedy,
                       const TableChanges& tables) {
  has_warned_ = true;
  add("warn", "warning", check, message, remedy, tables);
}

void CheckReport::fail(const char* check, const std::string& message, const std::string& remedy,
                       const TableChanges& tables) {
  has_failed_ = true;
  add("FAIL", "error", check, message, remedy, tables);
}

void CheckReport::add(const char* label, const char* result, const char* check, const std::string& message,
                      const std::string& remedy, const TableChanges& tables) {
  Poco::JSON::Array changes;
  for (const TableChange& change : tables) {
    changes.add(json_object({{"database", change.database},
                             {"table", sanitize_utf8(change.table)},
                             {"added", change.added},
                             {"changed", change.changed},
                             {"removed", change.removed}}));
  }
  results_.add(json_object({{"check", std::string(check)},
                            {"result", std::string(result)},
                            {"message", sanitize_utf8(message)},
                            {"remedy", sanitize_utf8(remedy)},
                            {"tables", changes}}));
  if (context_.as_json()) return;

  fmt::print(context_.out, "{:<4}  {}\n", label, sanitize(message));
  for (const TableChange& change : tables) {
    fmt::print(context_.out, "        {}\n", sanitize(describe_table_change(change)));
  }
  if (!remedy.empty()) fmt::print(context_.out, "      {}\n", sanitize(remedy));
  context_.out.flush();
}

Exit CheckReport::finish() const {
  const auto conclude = [&](const std::string& verdict, Exit exit) {
    context_.print(
        json_object(
            {{"verdict", verdict}, {"checks", results_}, {"not_checked", std::string(unchecked_effects)}}),
        fmt::format("\nVerdict: {}.\nNot checked: {}.\n", verdict, unchecked_effects));
    return exit;
  };

  if (has_failed_) return conclude("failed", Exit::error);
  if (has_warned_) return conclude("inconclusive", Exit::degraded);
  return conclude("passed", Exit::ok);
}

}  // namespace vow::cli
