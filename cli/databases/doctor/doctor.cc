// vow doctor
#include <algorithm>
#include <memory>

#include <Poco/JSON/Array.h>
#include <fmt/ostream.h>
#include <fmt/ranges.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/databases/database_flags.h"
#include "cli/databases/doctor/checklist.h"
#include "cli/databases/doctor/doctor_orphans.h"
#include "cli/databases/doctor/guard_views.h"
#include "cli/format/table.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "database-tools/participant_database.h"

namespace vow::cli {
namespace {

struct DoctorFlags {
  DatabaseFlags databases;
  bool fix = false;
  bool guard_tables = false;
  bool orphans = false;
  bool offline = false;
  std::string sql_dialect;
};

struct DatabaseReport {
  const ParticipantDatabase* database = nullptr;
  bool reachable = false;
  std::vector<std::string> fixes;  // what --fix and --guard-tables did, or found to be done
  std::vector<finding> findings;
};

finding to_finding(const std::exception& exception) {
  const auto* vow_error = dynamic_cast<const error*>(&exception);
  if (vow_error == nullptr) {
    return {severity::error, std::string(), error_message(exception), "see the error from the database"};
  }
  return {severity::error, vow_error->code(), error_message(exception), vow_error->remedy()};
}

// Creates the missing tables and examines the database again. Each failure becomes an error finding.
void fix(ParticipantDatabase& database, DatabaseReport& report) {
  std::vector<finding> failures;
  for (const sql::TableSchema* schema : sql::table_schemas) {
    if (database.kind() == DatabaseUrl::Kind::sqlite && schema->sqlite.empty()) continue;
    const auto missing = std::ranges::find(report.findings, schema->name, &finding::missing_table);
    if (missing == report.findings.end()) {
      report.fixes.push_back(fmt::format("table {} already exists", schema->name));
      continue;
    }

    try {
      database.create_table(*schema);
      report.fixes.push_back(fmt::format("created table {}", schema->name));
    } catch (const std::exception& exception) {
      failures.push_back({severity::error, missing->code,
                          fmt::format("cannot create table {}: {}", schema->name, error_message(exception)),
                          "run --fix as a user that may create tables, or apply the output of --print-sql"});
    }
  }

  report.findings = database.examine();
  report.findings.insert(report.findings.begin(), failures.begin(), failures.end());
}

void guard_tables(ParticipantDatabase& database, DatabaseReport& report) {
  try {
    const std::size_t created = create_guard_views(database);
    report.fixes.push_back(fmt::format("created {} guard {}", created, created == 1 ? "view" : "views"));
  } catch (const std::exception& exception) {
    report.findings.push_back({severity::error, codes::gh_ost_or_spirit,
                               "cannot create a guard view: " + error_message(exception),
                               "drop a working table of that name, or run --guard-tables as a user with the "
                               "privilege CREATE VIEW"});
  }
}

void examine_guards(ParticipantDatabase& database, DatabaseReport& report) {
  // A running tool is more urgent, and a user that sees only some tables may not see the guards.
  if (std::ranges::count(report.findings, codes::gh_ost_or_spirit, &finding::code) > 0) return;
  if (const auto missing = check_guard_views(database)) report.findings.push_back(*missing);
}

DatabaseReport examine(ParticipantDatabase& database, const DoctorFlags& flags) {
  DatabaseReport result;
  result.database = &database;
  try {
    result.findings = database.examine();
    result.reachable = true;
    if (flags.fix) fix(database, result);

    if (database.kind() == DatabaseUrl::Kind::mysql) {
      if (flags.guard_tables) guard_tables(database, result);
      examine_guards(database, result);
    }
  } catch (const std::exception& exception) {
    result.findings = {to_finding(exception)};
    result.reachable = false;
  }
  return result;
}

const char* severity_label(severity level) {
  if (level == severity::error) return "FAIL";
  return level == severity::warning ? "warn" : "info";
}

// Returns the checks that have run. An unreachable database has only its failure.
std::vector<Check> performed_checks(const DatabaseReport& report) {
  if (report.reachable) return checklist(report.database->kind(), report.findings);
  return {Check{.code = {}, .title = {}, .findings = report.findings}};
}

void print_text(const Context& context, const DatabaseReport& report) {
  fmt::print(context.out, "{}\n", sanitize(report.database->redacted_url()));
  for (const std::string& item : report.fixes) fmt::print(context.out, "  fix   {}\n", item);

  for (const Check& check : performed_checks(report)) {
    if (check.findings.empty()) fmt::print(context.out, "  ok    {}\n", check.title);
    for (const finding& item : check.findings) {
      fmt::print(context.out, "  {}  {} ({})\n        {}\n", severity_label(item.level),
                 sanitize(item.message), item.code, sanitize(item.remedy));
    }
  }
}

JsonObject to_json_object(const DatabaseReport& report) {
  Poco::JSON::Array checks;
  const auto add = [&](const std::string& result, const finding& item) {
    checks.add(json_object(
        {{"code", item.code}, {"result", result}, {"message", item.message}, {"remedy", item.remedy}}));
  };

  for (const Check& check : performed_checks(report)) {
    if (check.findings.empty()) add("ok", {severity::info, check.code, check.title, ""});
    for (const finding& item : check.findings) add(std::string(name(item.level)), item);
  }

  return json_object({{"database", report.database->redacted_url()},
                      {"reachable", report.reachable},
                      {"fixed", fmt::format("{}", fmt::join(report.fixes, "; "))},
                      {"checks", checks}});
}

std::size_t count(const std::vector<DatabaseReport>& reports, severity level) {
  std::size_t number = 0;
  for (const DatabaseReport& report : reports) {
    number += std::ranges::count(report.findings, level, &finding::level);
  }
  return number;
}

Exit examine_all(const Context& context, const DoctorFlags& flags) {
  const Databases databases = open_databases(context, flags.databases);
  std::vector<DatabaseReport> reports;
  for (const auto& database : databases) reports.push_back(examine(*database, flags));
  const std::size_t error_count = count(reports, severity::error);
  const std::size_t warning_count = count(reports, severity::warning);

  if (context.as_json()) {
    Poco::JSON::Array list;
    for (const DatabaseReport& report : reports) list.add(to_json_object(report));
    context.out << pretty(
        json_object({{"errors", error_count}, {"warnings", warning_count}, {"databases", list}}));
  } else {
    for (const DatabaseReport& report : reports) print_text(context, report);
    const std::string subject =
        databases.size() == 1 ? "1 database" : fmt::format("{} databases", databases.size());
    const bool remains_after_fix = flags.fix && error_count + warning_count > 0;
    fmt::print(context.out, "{}: {} FAIL, {} warn.{}\n", subject, error_count, warning_count,
               remains_after_fix ? " --fix does not change server settings; apply the remedies above." : "");
  }

  if (error_count > 0) return Exit::error;
  return warning_count > 0 ? Exit::degraded : Exit::ok;
}

Exit print_sql(const Context& context, const std::string& dialect) {
  for (const sql::TableSchema* schema : sql::table_schemas) {
    if (dialect == "sqlite") {
      if (!schema->sqlite.empty()) fmt::print(context.out, "{};\n", schema->sqlite);
      continue;
    }
    fmt::print(context.out, "-- Grant {} on {} to the application's user.\n", schema->privileges,
               schema->name);
    fmt::print(context.out, "{};\n", dialect == "postgresql" ? schema->postgres : schema->mysql);
  }
  return Exit::ok;
}

Exit doctor(const Context& context, const DoctorFlags& flags) {
  if (!flags.sql_dialect.empty()) return print_sql(context, flags.sql_dialect);

  if (flags.orphans && flags.fix) {
    throw CommandFailed({"--fix and --orphans are mutually exclusive", "--fix", "", "Run them separately.",
                         codes::invalid_arguments});
  }

  if (flags.orphans) return run_orphans_command(context, flags.databases, flags.offline);
  return examine_all(context, flags);
}

}  // namespace

void add_doctor(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<DoctorFlags>();
  CLI::App* subcommand = add_subcommand(
      app, context, "doctor",
      "Check that databases are set up for distributed transactions (exit 1 on errors, 2 on warnings)",
      "vow doctor --db postgresql://vow@db.example/orders --db sqlite:/var/lib/shop/stock.db --fix\n"
      "  vow doctor --db postgresql://vow@db.example/orders --orphans",
      [&context, flags] { return doctor(context, *flags); });

  add_database_flags(*subcommand, flags->databases);
  subcommand->add_flag("--fix", flags->fix, "Create Vow's tables if they are missing");
  subcommand->add_flag("--orphans", flags->orphans,
                       "List branches prepared by Vow and their clusters (exit 2 if any is orphaned)");
  subcommand
      ->add_flag("--guard-tables", flags->guard_tables,
                 "On MySQL and MariaDB, create the views that keep gh-ost and Spirit from copying a table")
      ->excludes("--orphans");
  subcommand
      ->add_option(
          "--print-sql", flags->sql_dialect,
          "Print the SQL that creates Vow's tables, without connecting: postgresql, mysql, mariadb or sqlite")
      ->check(CLI::IsMember({"postgresql", "mysql", "mariadb", "sqlite"}))
      ->excludes("--fix", "--orphans", "--guard-tables")
      ->option_text("DIALECT");

  subcommand->add_flag("--offline", flags->offline, "With --orphans, do not contact a cluster");
}

}  // namespace vow::cli
