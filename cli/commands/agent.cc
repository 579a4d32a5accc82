// vow agent
#include "agent/agent.h"

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/commands.h"
#include "cli/commands/config_flags.h"
#include "cli/databases/database_flags.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/process/log.h"
#include "common/process/setting_values.h"
#include "coordinator/server/fd_limits.h"
#include "coordinator/server/serve.h"
#include "coordinator/state/saga/parser/definition_parser.h"

#include "vow/client.h"

namespace vow::cli {
namespace {

agent::AgentConfig load_agent_config(const Context& context, const std::string& path) {
  config::ParsedSettings parsed = read_config_file(path);
  if (!parsed.errors.empty()) fail_with_all(context, parsed.errors);

  for (const char* key : {"log.level", "log.format"}) {
    const std::string variable = config::variable_name(key);
    const std::string value = context.variable(variable);
    if (!value.empty()) parsed.settings.push_back({key, value, variable});
  }

  auto resolved = agent::resolve_agent_config(parsed.settings, parse_saga_name);
  if (!resolved) fail_with_all(context, resolved.error());

  for (auto& [resource_name, url] : resolved->databases) {
    if (url.kind == DatabaseUrl::Kind::mysql) url.password = context.variable("VOW_DB_PASSWORD");
    limit_connect_time(context, url);
  }
  return *std::move(resolved);
}

// Returns the client ports of each cluster, in the form of client_options::endpoints.
std::vector<std::string> agent_endpoints(const Context& context) {
  std::vector<std::string> endpoints;
  for (const Context& cluster : context.clusters()) {
    const std::vector<Endpoint> addresses =
        cluster.client().client_addresses("cannot connect to the cluster");
    if (!cluster.cluster.empty()) {
      endpoints.push_back(cluster.cluster + "=" + to_string(addresses));
      continue;
    }
    for (const Endpoint& address : addresses) endpoints.push_back(to_string(address));
  }
  return endpoints;
}

// Returns nothing after a stop request. A node that is given by its HTTP address must be asked for its client
// port, and may start later than the agent.
std::optional<std::vector<std::string>> await_agent_endpoints(const Context& context,
                                                              const std::atomic<bool>& stop_requested) {
  while (!stop_requested) {
    try {
      return agent_endpoints(context);
    } catch (const CommandFailed& failed) {
      const std::string& code = failed.diagnostic().code;
      if (code != codes::no_node_reachable && code != codes::no_response) throw;
      server::log(server::LogLevel::warning,
                  fmt::format("{} ({})", failed.diagnostic().full_message(), code));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
  return std::nullopt;
}

client_options agent_client_options(const Context& context, std::vector<std::string> endpoints) {
  const std::string id_text = context.variable("VOW_CLUSTER_ID");
  const auto cluster_id = id_text.empty() ? std::optional<std::uint64_t>(0) : parse_number(id_text);
  if (!cluster_id || *cluster_id > UINT32_MAX) {
    throw CommandFailed({"invalid cluster ID", "VOW_CLUSTER_ID", "",
                         "Use the number that `vow cluster members` shows.", codes::invalid_arguments});
  }

  client_options options = context.clusters().front().sdk_options();
  options.endpoints = std::move(endpoints);
  options.cluster_id = static_cast<std::uint32_t>(*cluster_id);
  options.process = context.variable("VOW_PROCESS");
  return options;
}

Exit run_agent(const Context& context, const std::string& config_path) {
  const agent::AgentConfig settings = load_agent_config(context, config_path);

  const std::atomic<bool>& stop_requested = server::handle_stop_signals();
  const auto log_format = settings.log_format == "json" ? server::LogFormat::json : server::LogFormat::text;
  server::init_log(server::parse_log_level(settings.log_level), "", log_format);
  server::raise_fd_limit();

  try {
    if (auto endpoints = await_agent_endpoints(context, stop_requested)) {
      const agent::Agent running(settings, agent_client_options(context, *std::move(endpoints)));
      while (!stop_requested) {
        server::log_suppressed_messages();
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
      }
      server::log(server::LogLevel::info, "shutting down: releasing the locks and the resources");
    }
  } catch (const error& failure) {
    throw CommandFailed(
        {"cannot start the agent", "", failure.info().message, failure.remedy(), failure.code()});
  }

  server::log(server::LogLevel::info, "stopped");
  return Exit::ok;
}

}  // namespace

Result<std::string, std::string> parse_saga_name(const std::string& definition) {
  const auto parsed = sagas::parse_definition(definition, std::nullopt, sagas::MissingInput::allow);
  if (!parsed) return Failure{fmt::format("{}", fmt::join(parsed.error(), "; "))};
  return parsed->name;
}

void add_agent(CLI::App& app, Context& context) {
  const auto path = std::make_shared<std::string>();
  CLI::App* subcommand = add_subcommand(
      app, context, "agent", "Finish branches while their services are down, and deliver messages",
      "vow agent --config /etc/vow/agent.toml", [&context, path] { return run_agent(context, *path); });
  subcommand->add_option("--config", *path, "File with the databases, sinks and routes")
      ->required()
      ->option_text("FILE");
}

}  // namespace vow::cli
