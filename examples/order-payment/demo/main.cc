// Entry point of the demo. See `./dev help demo`.
#include <chrono>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <optional>
#include <random>

#include <fmt/format.h>
#include <unistd.h>

#include "examples/order-payment/demo/scenario.h"

namespace vow::demo {
namespace {

struct Options {
  Config config;
  bool compare = false;
  bool keep = false;
  bool watch = false;
  std::string json;
};

[[noreturn]] void usage_error(const std::string& message) {
  std::fprintf(stderr, "demo: %s; see './dev help demo'\n", message.c_str());
  std::exit(2);
}

Options parse(int argc, char** argv) {
  Options options;
  options.config.seed = std::random_device()();

  for (int i = 1; i < argc; ++i) {
    const std::string arg = argv[i];
    const auto value = [&] {
      ++i;
      if (i >= argc) usage_error(arg + " requires a value");
      return std::string(argv[i]);
    };

    if (arg == "--without-vow") {
      options.compare = true;
    } else if (arg == "--keep") {
      options.keep = true;
    } else if (arg == "--watch") {
      options.watch = true;
    } else if (arg == "--db") {
      options.config.database = value();
    } else if (arg == "--charges") {
      options.config.charges = value();
    } else if (arg == "--inventory" || arg == "--payments" || arg == "--orders") {
      options.config.programs[arg.substr(2)] = value();
    } else if (arg == "--billing") {
      options.config.billing_jar = value();
    } else if (arg == "--loyalty") {
      options.config.loyalty_script = value();
    } else if (arg == "--seed") {
      options.config.seed = std::strtoull(value().c_str(), nullptr, 10);
    } else if (arg == "--json") {
      options.json = value();
    } else if (arg == "--dir") {
      options.config.dir = value();
    } else {
      usage_error(fmt::format("unknown option '{}'", arg));
    }
  }

  if (options.compare && options.config.database != "sqlite")
    usage_error("--without-vow requires --db sqlite");
  if (options.watch && (options.compare || options.keep)) {
    usage_error("--watch cannot be combined with --keep or --without-vow");
  }
  return options;
}

// Sets up the scenario in an empty directory.
Scenario& set_up(std::optional<Scenario>& scenario, const Config& config, Reporter& reporter) {
  std::filesystem::remove_all(config.dir);
  std::filesystem::create_directories(config.dir);
  return scenario.emplace(config, reporter);
}

sigset_t shutdown_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  return signals;
}

void print_comparison(const Outcome& baseline, const Outcome& outcome) {
  std::puts("\nResults under the same failures:\n");
  fmt::print("   {:<48}{:>12}{:>12}\n", "", "without Vow", "with Vow");
  const auto row = [](const char* label, auto left, auto right) {
    fmt::print("   {:<48}{:>12}{:>12}\n", label, left, right);
  };
  row("orders placed", baseline.committed, outcome.committed);
  row("stock missing (units)", baseline.missing_stock, outcome.missing_stock);
  row("money missing (cents)", baseline.missing_cents, outcome.missing_cents);
  row("confirmed orders lost", baseline.lost_orders, outcome.lost_orders);
}

// Runs the scenario without Vow, for comparison.
Outcome run_baseline(Config config) {
  config.with_vow = false;
  config.dir += "/without-vow";
  Reporter reporter(::isatty(STDOUT_FILENO) != 0);
  std::optional<Scenario> scenario;

  std::puts("\nWithout Vow: each service commits its own part.");
  Outcome baseline = set_up(scenario, config, reporter).run_all();
  std::puts("\nWith Vow:");
  return baseline;
}

// Returns the results as one line of JSON.
std::string summary_json(const Options& options, const Databases& databases, const Outcome& outcome,
                         const std::optional<Outcome>& baseline, double seconds) {
  std::string json = fmt::format(
      R"({{"orders":{},"committed":{},"rolled_back":{},"unknown":{},"conserved":{},)"
      R"("leftovers":{},"audit":{},"db":"{}","seed":{},"seconds":{:.1f})",
      outcome.orders, outcome.committed, outcome.rolled_back, outcome.unknown, outcome.is_conserved(),
      outcome.leftovers, outcome.audit_passed, options.config.database, options.config.seed, seconds);
  json += fmt::format(R"(,"totals":{{"initial_stock":{},"stock":{},"sold":{},)"
                      R"("initial_balance":{},"balance":{},"revenue":{}}})",
                      outcome.initial_stock, outcome.totals.stock, outcome.totals.sold,
                      outcome.initial_balance, outcome.totals.balance, outcome.totals.revenue);
  json += fmt::format(R"(,"snapshots":{},"wrong_snapshots":{})", outcome.snapshots, outcome.wrong_snapshots);

  if (options.keep) {
    json += fmt::format(R"(,"databases":{{"inventory":"{}","payments":"{}","orders":"{}"}})",
                        databases.inventory(), databases.payments(), databases.orders());
  }
  if (options.config.has_billing()) {
    json += fmt::format(R"(,"invoiced":{})", outcome.totals.invoiced);
    if (options.keep) json += fmt::format(R"(,"billing_database":"{}")", databases.billing());
  }
  if (baseline) {
    json += fmt::format(
        R"(,"without_vow":{{"committed":{},"missing_stock":{},"missing_cents":{},"lost_orders":{}}})",
        baseline->committed, baseline->missing_stock, baseline->missing_cents, baseline->lost_orders);
  }
  return json + "}";
}

int run_demo(int argc, char** argv) {
  const Options options = parse(argc, argv);

  // Block the signals before any thread starts, so that all threads inherit the mask.
  const sigset_t signals = shutdown_signals();
  if (options.keep || options.watch) pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  const auto start_time = std::chrono::steady_clock::now();
  Config config = options.config;
  Reporter reporter(::isatty(STDOUT_FILENO) != 0);
  fmt::print("Vow demo (seed {})\n", config.seed);
  for (const auto& [service, program] : config.programs) {
    fmt::print("The {} service is {}\n", service, program);
  }
  if (config.has_billing()) fmt::print("The billing service is {}\n", config.billing_jar);
  if (config.has_billing()) fmt::print("The loyalty service is {}\n", config.loyalty_script);

  std::optional<Outcome> baseline;
  if (options.compare) baseline = run_baseline(config);

  config.dir += "/with-vow";
  std::optional<Scenario> scenario;
  set_up(scenario, config, reporter);
  const Outcome outcome = options.watch ? scenario->watch(signals) : scenario->run_all();

  if (options.keep) scenario->print_endpoints();
  if (baseline) print_comparison(*baseline, outcome);
  const auto seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - start_time).count();
  const bool is_consistent = outcome.is_conserved() && outcome.audit_passed;
  const bool is_settled = outcome.leftovers == 0 && outcome.unknown == 0;
  const bool passed = is_consistent && is_settled && reporter.failures().empty();
  fmt::print("\n{} ({:.0f} s)\n", passed ? "All checks passed" : "Some checks FAILED", seconds);

  const std::string json = summary_json(options, scenario->databases(), outcome, baseline, seconds);
  std::puts(json.c_str());
  std::fflush(stdout);
  if (!options.json.empty()) std::ofstream(options.json) << json << "\n";

  int signal = 0;
  if (options.keep) sigwait(&signals, &signal);
  return passed ? 0 : 1;
}

}  // namespace
}  // namespace vow::demo

int main(int argc, char** argv) {
  try {
    return vow::demo::run_demo(argc, argv);
  } catch (const std::exception& error) {
    std::fprintf(stderr, "demo: %s\n", error.what());
    return 1;
  }
}
