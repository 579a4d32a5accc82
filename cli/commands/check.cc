// vow check perf
#include <memory>

#include <Poco/JSON/Array.h>
#include <fmt/ostream.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/databases/perf_probe.h"
#include "cli/format/table.h"
#include "common/base/strings.h"
#include "common/base/units.h"

namespace vow::cli {
namespace {

struct CheckFlags {
  std::string data;
  std::string duration = "2s";
};

Latency value_or_fail(const Result<Latency, std::string>& latency, const std::string& error_prefix,
                      const std::string& location, const std::string& remedy) {
  if (!latency.ok()) throw CommandFailed({error_prefix, location, latency.error(), remedy, ""});
  return *latency;
}

JsonObject to_json_object(const Latency& latency) {
  return json_object({{"count", latency.count},
                      {"p50_us", latency.p50_us},
                      {"p99_us", latency.p99_us},
                      {"per_s", latency.per_s}});
}

void print_json(const Context& context, const PerfResults& results) {
  JsonObject object = json_object({{"cores", results.machine.cores},
                                   {"clock_source", results.machine.clock_source},
                                   {"clock_is_synchronized", results.machine.clock_is_synchronized},
                                   {"sync", to_json_object(results.sync)},
                                   {"loopback", to_json_object(results.loopback)}});
  if (results.node) object.set("node", to_json_object(*results.node));

  Poco::JSON::Array estimate_lines;
  for (const std::string& line : estimates(results)) estimate_lines.add(line);
  object.set("estimates", estimate_lines);
  Poco::JSON::Array warning_lines;
  for (const std::string& line : warnings(results)) warning_lines.add(line);
  object.set("warnings", warning_lines);

  context.out << pretty(object);
}

void print_table(const Context& context, const PerfResults& results, const std::string& directory,
                 const Result<Endpoint, std::string>& node) {
  Table table({"TEST", "P50 (us)", "P99 (us)", "PER SECOND"});
  const auto row = [&](const std::string& name, const Latency& latency) {
    table.row({name, fmt::format("{:.0f}", latency.p50_us), fmt::format("{:.0f}", latency.p99_us),
               fmt::format("{:.0f}", latency.per_s)});
  };

  row(fmt::format("write and sync 4 KiB in {}", directory), results.sync);
  row("round trip over loopback", results.loopback);
  if (results.node) row(fmt::format("round trip to the node at {}", to_string(*node)), *results.node);
  context.out << table.text(context.color);

  fmt::print(context.out, "CPUs: {}; clock source: {}, {}\n\n", results.machine.cores,
             results.machine.clock_source.empty() ? "unknown" : results.machine.clock_source,
             results.machine.clock_is_synchronized ? "synchronized" : "not known to be synchronized");
  if (!node) {
    fmt::print(context.out, "Only this machine was measured, because no node is reachable: {}\n",
               sanitize(node.error()));
  }
  for (const std::string& line : estimates(results)) context.out << line << "\n";
  for (const std::string& line : warnings(results)) context.out << "Warning: " << line << "\n";
}

// Sets `results.node` and returns the address of the measured node, or returns the cause of the failure.
Result<Endpoint, std::string> measure_first_node(const Client& client, std::chrono::milliseconds duration,
                                                 PerfResults& results) {
  try {
    Endpoint node = client.client_addresses("cannot measure the node").front();
    const auto latency = measure_node(node, client.credentials(), duration);
    if (!latency) return Failure{fmt::format("{}: {}", to_string(node), latency.error())};
    results.node = *latency;
    return node;
  } catch (const CommandFailed& failed) {
    return Failure{failed.diagnostic().cause};
  }
}

Exit check_perf(const Context& context, const CheckFlags& flags) {
  const auto length = parse_duration_ms(flags.duration);
  if (!length || *length == 0 || *length > 60'000) {
    throw CommandFailed({fmt::format("invalid duration '{}'", flags.duration), "--duration",
                         "expected 1ms to 60s", "", "VOW-4005"});
  }

  std::string directory = flags.data.empty() ? context.variable("VOW_NODE_DATA") : flags.data;
  if (directory.empty()) directory = ".";
  const Client client = context.client();
  const std::chrono::milliseconds sync_duration(*length);
  const std::chrono::milliseconds network_duration(*length / 4 + 1);

  PerfResults results;
  results.machine = inspect_machine(directory);
  results.sync = value_or_fail(measure_sync(directory, sync_duration), "cannot measure the disk", directory,
                               "Set --data-dir to a writable directory.");
  results.loopback =
      value_or_fail(measure_loopback(network_duration), "cannot measure the network", "127.0.0.1", "");
  const auto node = measure_first_node(client, network_duration, results);

  if (context.as_json()) {
    print_json(context, results);
  } else {
    print_table(context, results, directory, node);
  }
  return warnings(results).empty() ? Exit::ok : Exit::degraded;
}

}  // namespace

void add_check(CLI::App& app, Context& context) {
  CLI::App* check = add_group(app, "check", "Check this machine");
  const auto flags = std::make_shared<CheckFlags>();
  CLI::App* subcommand = add_subcommand(
      *check, context, "perf",
      "Measure disk and network latency and estimate throughput (exit 2 on warnings)",
      "vow check perf --data-dir /var/lib/vow", [&context, flags] { return check_perf(context, *flags); });
  subcommand
      ->add_option("--data-dir", flags->data,
                   "Directory to test (default: VOW_NODE_DATA or the current directory)")
      ->option_text("DIR");
  subcommand->add_option("--duration", flags->duration, "Duration of the disk test (default: 2s)")
      ->option_text("DURATION");
}

}  // namespace vow::cli
