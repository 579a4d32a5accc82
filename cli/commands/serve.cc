// vow serve
#include <memory>

#include "agent/agent.h"
#include "cli/commands/commands.h"
#include "cli/commands/config_flags.h"
#include "cli/databases/database_flags.h"
#include "common/errors/codes.h"

namespace vow::cli {
namespace {

agent::AgentConfig embedded_agent_config(const Context& context, const DatabaseFlags& flags) {
  const auto invalid = [](const std::string& cause) {
    return CommandFailed({"invalid value", "--db", cause,
                          "Write, for example, --db orders-db=postgresql://localhost/orders.",
                          codes::invalid_arguments});
  };

  agent::AgentConfig settings;
  for (NamedDatabase& named : parse_databases(context, flags)) {
    if (named.resources.empty()) throw invalid("expected RESOURCE=URL");
    if (named.url.kind == DatabaseUrl::Kind::sqlite) throw invalid("an agent cannot serve SQLite");
    limit_connect_time(context, named.url);

    for (const std::string& resource_name : named.resources) {
      const std::string problem = agent::check_resource_name(resource_name);
      if (!problem.empty()) throw invalid(problem);
      if (settings.served.contains(resource_name)) throw invalid(resource_name + " has two URLs");
      settings.served[resource_name] = {.is_development = true};
      settings.databases[resource_name] = named.url;
    }
  }
  return settings;
}

void embed_agent(const Context& context, const DatabaseFlags& flags, server::ServeConfig& config) {
  if (!config.dev) {
    throw CommandFailed({"--db requires --dev", "", "a production node must not hold database credentials",
                         "Run `vow agent` beside the databases; see docs/operate/agent.md.",
                         codes::invalid_arguments});
  }

  const agent::AgentConfig settings = embedded_agent_config(context, flags);
  const client_options credentials = config.tls.is_enabled() ? context.sdk_options() : client_options();
  config.start_agent = [settings, credentials](const std::string& client_address) -> std::shared_ptr<void> {
    client_options options = credentials;
    options.endpoints = {client_address};
    return std::make_shared<agent::Agent>(settings, options);
  };
}

Exit run_server(const Context& context, const ConfigFlags& flags, const DatabaseFlags& databases,
                const ServeFunction& serve) {
  server::ServeConfig config = effective_config(context, flags).config;
  if (!databases.urls.empty()) embed_agent(context, databases, config);
  if (config.node.data.empty()) {
    throw CommandFailed({"node.data is not set", "", "the node needs a data directory",
                         "Set it to a directory on persistent storage, or use `vow serve --dev`.",
                         codes::invalid_configuration});
  }
  return static_cast<Exit>(serve(config));
}

}  // namespace

void add_serve(CLI::App& app, Context& context, ServeFunction serve) {
  const auto flags = std::make_shared<ConfigFlags>();
  const auto databases = std::make_shared<DatabaseFlags>();
  CLI::App* subcommand =
      add_subcommand(app, context, "serve", "Run a coordinator node",
                     "vow serve --dev\n  vow serve --config /etc/vow/vow.toml --client.threads 4",
                     [&context, flags, databases, serve = std::move(serve)] {
                       return run_server(context, *flags, *databases, serve);
                     });
  add_config_flags(*subcommand, *flags);
  subcommand->add_option("--db", databases->urls, "With --dev, run an agent for this database; repeatable")
      ->allow_extra_args(false)
      ->option_text("RESOURCE=URL");
}

}  // namespace vow::cli
