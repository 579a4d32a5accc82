// The --db flag of `vow doctor`, `vow check`, `vow audit`, `vow recover`, `vow outbox` and `vow dump`.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "cli/client/context.h"
#include "database-tools/participant_database.h"

namespace vow::cli {

struct DatabaseFlags {
  std::vector<std::string> urls;
};

void add_database_flags(CLI::App& app, DatabaseFlags& flags);

struct NamedDatabase {
  DatabaseUrl url;
  std::vector<std::string> resources{};
};

// Returns the databases in --db or, without that flag, in the space-separated VOW_DB. Arguments with the same URL
// are one database. Throws CommandFailed if there are none.
[[nodiscard]] std::vector<NamedDatabase> parse_databases(const Context& context, const DatabaseFlags& flags);
// Gives a PostgreSQL URL a connect timeout, unless it has one. By default, libpq waits for a silent host for
// minutes, and the command could not stop before that.
void limit_connect_time(const Context& context, DatabaseUrl& url);

using Databases = std::vector<std::unique_ptr<ParticipantDatabase>>;
// Returns the objects for the result of parse_databases(). Does not connect.
[[nodiscard]] Databases open_databases(const Context& context, const DatabaseFlags& flags);

// Prints a warning for each table whose prepared branches were not all read. Returns true if there is one.
bool report_truncated_tables(const Context& context, const Databases& databases);

// Formats a branch's age. If the database does not report it, uses the transaction's age: "at most 3m 10s".
[[nodiscard]] std::string format_age(const PreparedBranch& branch, std::uint64_t now_ms);

// Returns the sanitized message of an exception, without the code and remedy that SDK errors add.
[[nodiscard]] std::string error_message(const std::exception& exception);
[[nodiscard]] Diagnostic database_error(const std::string& action, const ParticipantDatabase& target,
                                        const std::exception& exception);

// Runs `task` and converts database exceptions to CommandFailed: "cannot `action` (database): cause".
template <class Task>
auto with_database(const std::string& action, const ParticipantDatabase& target, Task&& task) {
  try {
    return task();
  } catch (const CommandFailed&) {
    throw;
  } catch (const std::exception& exception) {
    throw CommandFailed(database_error(action, target, exception));
  }
}

}  // namespace vow::cli
