// The flags that say which databases a verb looks into.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "coordinator/cli/client/context.h"
#include "coordinator/cli/inspect/participant_database.h"

namespace vow::cli {

struct DatabaseFlags {
  std::vector<std::string> urls;
};

void add_database_flags(CLI::App& verb, DatabaseFlags& flags);

using Databases = std::vector<std::unique_ptr<ParticipantDatabase>>;
// The databases in --db, else in VOW_DB, separated by blanks; at least one. Throws CommandFailed.
[[nodiscard]] Databases databases_of(const Context& context, const DatabaseFlags& flags);

// Runs `task`. Turns what a database throws into a CommandFailed: "cannot `what` (database): why".
template <class Task>
auto asking(const std::string& what, const ParticipantDatabase& in, Task&& task) -> decltype(task());

// "12s". If the database does not tell, the time since its transaction began: "at most 3m 10s".
[[nodiscard]] std::string age_of(const PreparedBranch& branch, std::uint64_t now_ms);

// The exception's message, without the code and the hint that errors of the SDK add; fit for a terminal.
[[nodiscard]] std::string words_of(const std::exception& why);
[[nodiscard]] Complaint complaint_of(const std::string& what, const ParticipantDatabase& in,
                                     const std::exception& why);

template <class Task>
auto asking(const std::string& what, const ParticipantDatabase& in, Task&& task) -> decltype(task()) {
  try {
    return task();
  } catch (const CommandFailed&) {
    throw;
  } catch (const std::exception& why) {
    throw CommandFailed(complaint_of(what, in, why));
  }
}

}  // namespace vow::cli
