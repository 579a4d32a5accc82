// vow relay
#include "vow/relay.h"

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <thread>
#include <tuple>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "coordinator/server/certificate_watcher.h"
#include "coordinator/server/config/config_keys.h"
#include "coordinator/server/fd_limits.h"
#include "coordinator/server/serve.h"

#include "agent/monitor.h"
#include "agent/sinks/sinks.h"
#include "cli/commands/commands.h"
#include "cli/commands/config_flags.h"
#include "cli/databases/database_flags.h"
#include "vow/client.h"

namespace vow::cli {
namespace {

using NamedServices = std::map<std::string, std::shared_ptr<server::NamedService>>;
using Relays = std::map<std::string, std::unique_ptr<relay>>;  // by resource

// A standby takes over about this long after the active relay has died.
constexpr std::chrono::seconds relay_lease_ttl{3};

RelayConfig load_relay_config(const Context& context, const std::string& path) {
  config::ParsedSettings parsed = read_config_file(path);
  if (!parsed.errors.empty()) fail_with_all(context, parsed.errors);

  for (const char* key : {"log.level", "log.format"}) {
    const std::string variable = config::variable_name(key);
    const std::string value = context.variable(variable);
    if (!value.empty()) parsed.settings.push_back({key, value, variable});
  }

  auto resolved = resolve_relay_config(parsed.settings);
  if (!resolved) fail_with_all(context, resolved.error());
  return *std::move(resolved);
}

void log_from_sdk(log_level level, std::string_view text) {
  server::log(server::parse_log_level(vow::name(level)), std::string(text));
}

// Returns the client ports of each cluster, in the form of client_options::endpoints.
std::vector<std::string> relay_endpoints(const Context& context) {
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
// port, and may start later than the relay.
std::optional<std::vector<std::string>> await_relay_endpoints(const Context& context,
                                                              const std::atomic<bool>& stop_requested) {
  while (!stop_requested) {
    try {
      return relay_endpoints(context);
    } catch (const CommandFailed& failed) {
      const std::string& code = failed.diagnostic().code;
      if (code != "VOW-4001" && code != "VOW-4003") throw;
      server::log(server::LogLevel::warning,
                  fmt::format("{} ({})", failed.diagnostic().full_message(), code));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
  return std::nullopt;
}

client_options relay_client_options(const Context& context, std::vector<std::string> endpoints) {
  const std::string id_text = context.variable("VOW_CLUSTER_ID");
  const auto cluster_id = id_text.empty() ? std::optional<std::uint64_t>(0) : parse_number(id_text);
  if (!cluster_id || *cluster_id > UINT32_MAX) {
    throw CommandFailed({"invalid cluster ID", "VOW_CLUSTER_ID", "",
                         "Use the number that `vow cluster members` shows.", "VOW-4005"});
  }

  client_options options = context.clusters().front().sdk_options();
  options.endpoints = std::move(endpoints);
  options.cluster_id = static_cast<std::uint32_t>(*cluster_id);
  options.process = context.variable("VOW_PROCESS");
  options.lease_ttl = relay_lease_ttl;
  options.log = log_from_sdk;
  options.tracer = make_message_tracer();
  return options;
}

// Returns routes with new sinks, because a sink belongs to one relay. Routes to the same destination share one.
std::vector<route> make_routes(const RelayConfig& settings, const NamedServices& named_services,
                               client& owner) {
  std::map<std::tuple<std::string, std::string, std::string, std::string>, std::shared_ptr<sink>> sinks;
  std::vector<route> routes;
  for (const RouteConfig& entry : settings.routes) {
    std::shared_ptr<sink>& target = sinks[{entry.service, entry.path, entry.kafka, entry.saga}];
    if (!target && !entry.service.empty())
      target = make_http_sink(named_services.at(entry.service), entry.path);
    if (!target && !entry.kafka.empty())
      target = make_kafka_sink(entry.kafka, settings.kafka.at(entry.kafka));
    if (!target) target = make_saga_sink(owner, entry.saga_name, entry.saga);

    for (const std::string& pattern : entry.topics) routes.push_back({pattern, target});
  }
  return routes;
}

// Returns an adapter that has not connected yet, so the relay also starts while its database is down.
std::unique_ptr<database> outbox_adapter(const Context& context, DatabaseUrl url) {
  if (url.kind == DatabaseUrl::Kind::mysql) {
    url.password = context.variable("VOW_DB_PASSWORD");
    return mysql_database(url).adapter;
  }

  limit_connect_time(context, url);
  return postgres_database(url).adapter;
}

RelayStatuses statuses_of(const Relays& relays) {
  RelayStatuses statuses;
  for (const auto& [resource_name, running] : relays) statuses[resource_name] = running->status();
  return statuses;
}

void relay_until_stopped(const Context& context, const RelayConfig& settings, const client_options& options,
                         const std::atomic<bool>& stop_requested) {
  NamedServices named_services;
  std::vector<server::CertificateWatcher::Watched> watched;
  for (const auto& [service_name, service] : settings.services) {
    named_services[service_name] = std::make_shared<server::NamedService>(service_name, service);
    watched.push_back(server::load_service(named_services[service_name], server::log));
  }
  const server::CertificateWatcher watcher(std::move(watched), server::log);

  client owner(options);
  Relays relays;
  for (const auto& [resource_name, url] : settings.databases) {
    server::log(server::LogLevel::info,
                fmt::format("relaying the messages of {} from {}", resource_name, url.redacted));
    relays[resource_name] = std::make_unique<relay>(owner, resource_name, outbox_adapter(context, url),
                                                    make_routes(settings, named_services, owner));
  }

  std::optional<RelayMonitor> monitor;
  if (settings.listen.is_set()) {
    monitor.emplace(settings.listen, [&relays] { return statuses_of(relays); });
    server::log(server::LogLevel::info, "serving /metrics, /livez and /readyz on " + monitor->address());
  }

  while (!stop_requested) {
    server::log_suppressed_messages();
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
  server::log(server::LogLevel::info, "shutting down: releasing the locks");
}

Exit run_relay(const Context& context, const std::string& config_path) {
  const RelayConfig settings = load_relay_config(context, config_path);

  const std::atomic<bool>& stop_requested = server::handle_stop_signals();
  const auto log_format = settings.log_format == "json" ? server::LogFormat::json : server::LogFormat::text;
  server::init_log(server::parse_log_level(settings.log_level), "", log_format);
  server::raise_fd_limit();

  try {
    if (auto endpoints = await_relay_endpoints(context, stop_requested)) {
      relay_until_stopped(context, settings, relay_client_options(context, *std::move(endpoints)),
                          stop_requested);
    }
  } catch (const error& failure) {
    throw CommandFailed(
        {"cannot start the relay", "", failure.info().message, failure.remedy(), failure.code()});
  }

  server::log(server::LogLevel::info, "stopped");
  return Exit::ok;
}

}  // namespace

void add_relay(CLI::App& app, Context& context) {
  const auto path = std::make_shared<std::string>();
  CLI::App* subcommand = add_subcommand(
      app, context, "relay", "Deliver published messages to HTTP services, Kafka and sagas",
      "vow relay --config /etc/vow/relay.toml", [&context, path] { return run_relay(context, *path); });
  subcommand->add_option("--config", *path, "File with the databases, sinks and routes")
      ->required()
      ->option_text("FILE");
}

}  // namespace vow::cli
