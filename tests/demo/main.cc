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

#include "tests/demo/story.h"

namespace vow::demo {
namespace {

struct Options {
  Plan plan;
  bool compares = false;
  bool keeps = false;
  bool watches = false;
  std::string json;
};

[[noreturn]] void refuse(const std::string& why) {
  std::fprintf(stderr, "demo: %s; see './dev help demo'\n", why.c_str());
  std::exit(2);
}

Options parse(int count, char** arguments) {
  Options options;
  options.plan.seed = std::random_device()();
  for (int i = 1; i < count; ++i) {
    const std::string word = arguments[i];
    const auto value = [&] {
      return ++i < count ? std::string(arguments[i]) : (refuse(word + " requires a value"), "");
    };
    if (word == "--without-vow") {
      options.compares = true;
    } else if (word == "--keep") {
      options.keeps = true;
    } else if (word == "--watch") {
      options.watches = true;
    } else if (word == "--db") {
      options.plan.database = value();
    } else if (word == "--charges") {
      options.plan.charges = value();
    } else if (word == "--seed") {
      options.plan.seed = std::strtoull(value().c_str(), nullptr, 10);
    } else if (word == "--json") {
      options.json = value();
    } else if (word == "--dir") {
      options.plan.folder = value();
    } else {
      refuse(fmt::format("unknown option '{}'", word));
    }
  }
  if (options.compares && options.plan.database != "sqlite") refuse("--without-vow requires --db sqlite");
  if (options.watches && (options.compares || options.keeps))
    refuse("--watch cannot be combined with --keep or --without-vow");
  return options;
}

// Sets up the scenario in an empty directory.
Story& begin(std::optional<Story>& story, const Plan& plan, Teller& teller) {
  std::filesystem::remove_all(plan.folder);
  std::filesystem::create_directories(plan.folder);
  return story.emplace(plan, teller);
}

sigset_t endings() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  return signals;
}

void print_side_by_side(const Outcome& without, const Outcome& with) {
  std::puts("\nResults under the same failures:\n");
  fmt::print("   {:<48}{:>12}{:>12}\n", "", "without Vow", "with Vow");
  const auto row = [](const char* what, auto left, auto right) {
    fmt::print("   {:<48}{:>12}{:>12}\n", what, left, right);
  };
  row("orders placed", without.committed, with.committed);
  row("stock missing (units)", without.pieces_missing, with.pieces_missing);
  row("money missing (cents)", without.coins_missing, with.coins_missing);
  row("confirmed orders lost", without.promised_and_lost, with.promised_and_lost);
}

int run_demo(int count, char** arguments) {
  const Options options = parse(count, arguments);
  const sigset_t ends = endings();
  if (options.keeps || options.watches) pthread_sigmask(SIG_BLOCK, &ends, nullptr);  // before any thread starts
  const auto begun = std::chrono::steady_clock::now();
  Plan plan = options.plan;
  Teller teller(::isatty(1) != 0);
  fmt::print("Vow demo (seed {})\n", plan.seed);
  std::optional<Outcome> without;
  if (options.compares) {
    std::puts("\nWithout Vow: each service commits its own part.");
    Plan bare = plan;
    bare.with_vow = false;
    bare.folder += "/without-vow";
    Teller other(::isatty(1) != 0);
    std::optional<Story> story;
    without = begin(story, bare, other).tell();
    std::puts("\nWith Vow:");
  }
  plan.folder += "/with-vow";
  std::optional<Story> story;
  begin(story, plan, teller);
  const Outcome outcome = options.watches ? story->watch(ends) : story->tell();
  if (options.keeps) story->say_where_it_is();
  if (without) print_side_by_side(*without, outcome);
  const auto seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - begun).count();
  const bool is_well = outcome.is_conserved() && outcome.audit_holds && outcome.leftovers == 0 &&
                       outcome.unknown == 0 && teller.broken().empty();
  fmt::print("\n{} ({:.0f} s)\n", is_well ? "All checks passed" : "Some checks FAILED", seconds);
  std::string json = fmt::format(
      R"({{"orders":{},"committed":{},"rolled_back":{},"unknown":{},"conserved":{},"leftovers":{},"audit":{},"db":"{}","seed":{},"seconds":{:.1f})",
      outcome.orders, outcome.committed, outcome.rolled_back, outcome.unknown, outcome.is_conserved(),
      outcome.leftovers, outcome.audit_holds, plan.database, plan.seed, seconds);
  json += fmt::format(
      R"(,"totals":{{"initial_stock":{},"stock":{},"sold":{},"initial_balance":{},"balance":{},"revenue":{}}})",
      outcome.pieces_at_first, outcome.books.pieces, outcome.books.pieces_bought, outcome.coins_at_first,
      outcome.books.coins, outcome.books.coins_spent);
  if (options.keeps) {
    const auto& at = story->databases();
    json += fmt::format(R"(,"databases":{{"inventory":"{}","payments":"{}","orders":"{}"}})", at.inventory(),
                        at.payments(), at.orders());
  }
  if (without)
    json += fmt::format(
        R"(,"without_vow":{{"committed":{},"missing_stock":{},"missing_cents":{},"lost_orders":{}}})",
        without->committed, without->pieces_missing, without->coins_missing, without->promised_and_lost);
  json += "}";
  std::puts(json.c_str());
  std::fflush(stdout);
  if (!options.json.empty()) std::ofstream(options.json) << json << "\n";
  int signal = 0;
  if (options.keeps) sigwait(&ends, &signal);
  return is_well ? 0 : 1;
}

}  // namespace
}  // namespace vow::demo

int main(int count, char** arguments) {
  try {
    return vow::demo::run_demo(count, arguments);
  } catch (const std::exception& why) {
    std::fprintf(stderr, "demo: %s\n", why.what());
    return 1;
  }
}
