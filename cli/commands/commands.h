// Functions that register each subcommand with its flags, help and handler.
#pragma once

#include <functional>
#include <string>

#include "common/base/result.h"

namespace CLI {  // NOLINT(readability-identifier-naming): third-party namespace
class App;
}

namespace vow::server {
struct ServeConfig;
}

namespace vow::cli {

struct Context;
enum class Exit : int;
using ServeFunction = std::function<int(const server::ServeConfig&)>;

void add_serve(CLI::App& app, Context& context, ServeFunction serve);
void add_transactions(CLI::App& app, Context& context);
void add_sagas(CLI::App& app, Context& context);
// Adds start, validate and signal to the group `vow saga`.
void add_saga_starts(CLI::App& group, Context& context);
void add_locks(CLI::App& app, Context& context);
void add_agent(CLI::App& app, Context& context);
void add_outbox(CLI::App& app, Context& context);
void add_history(CLI::App& app, Context& context);
void add_search(CLI::App& app, Context& context);
void add_cluster(CLI::App& app, Context& context);
// Adds drain and activate to the group `vow cluster`.
void add_placement(CLI::App& group, Context& context);
void add_status(CLI::App& app, Context& context);
void add_participants(CLI::App& app, Context& context);
void add_database(CLI::App& app, Context& context);
void add_doctor(CLI::App& app, Context& context);
void add_check(CLI::App& app, Context& context);
void add_audit(CLI::App& app, Context& context);
void add_dump(CLI::App& app, Context& context);
void add_backup(CLI::App& app, Context& context);
void add_recover(CLI::App& app, Context& context);
// Adds the subcommands that act on the evidence to the group `vow recover`.
void add_resolving_commands(CLI::App& group, Context& context);
void add_access_control(CLI::App& app, Context& context);
void add_certificates(CLI::App& app, Context& context);
void add_config(CLI::App& app, Context& context);
void add_explain(CLI::App& app, Context& context);
void add_version(CLI::App& app, Context& context);
Exit print_version(const Context& context);
// Must be called last, because it generates completions for the subcommands registered so far.
void add_completion(CLI::App& app, Context& context);

// Implements agent::SagaParser.
[[nodiscard]] Result<std::string, std::string> parse_saga_name(const std::string& definition);

}  // namespace vow::cli
