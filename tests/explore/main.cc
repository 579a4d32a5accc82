// vow_explore: a model checker for the transaction code (docs/internals/exploration.md). The last line of output is a
// JSON object.
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "tests/explore/bug_catalog.h"
#include "tests/explore/search.h"

namespace vow::explore {
namespace {

constexpr const char* usage =
    "vow_explore [--quick] [--jobs N] [--inject BUG] [--list-bugs] [--json FILE]\n"
    "Runs the transaction code through every schedule of a small model and checks its invariants.\n"
    "  --quick        explore only the small scopes (a few seconds)\n"
    "  --jobs N       number of scopes to explore in parallel (default: 2)\n"
    "  --inject BUG   enable an injected bug and print a shortest counterexample\n"
    "  --list-bugs    list the injected bugs\n"
    "  --json FILE    also write the JSON summary to FILE\n";

struct Arguments {
  bool help = false;
  bool list_bugs = false;
  bool quick = false;
  std::size_t jobs = 2;
  std::string bug;
  std::string json;
  std::string error;
};

Arguments parse(int argc, char** argv) {
  Arguments arguments;
  for (int i = 1; i < argc; ++i) {
    const std::string_view argument = argv[i];
    const std::string_view flag = argument.substr(0, argument.find('='));
    const auto value = [&]() -> std::string {
      if (flag.size() < argument.size()) return std::string(argument.substr(flag.size() + 1));
      if (i + 1 < argc) return argv[++i];
      arguments.error = fmt::format("{} requires a value", flag);
      return {};
    };
    if (flag == "--help") {
      arguments.help = true;
    } else if (flag == "--quick") {
      arguments.quick = true;
    } else if (flag == "--list-bugs") {
      arguments.list_bugs = true;
    } else if (flag == "--inject") {
      arguments.bug = value();
    } else if (flag == "--json") {
      arguments.json = value();
    } else if (flag == "--jobs") {
      arguments.jobs = std::strtoul(value().c_str(), nullptr, 10);
      if (arguments.jobs == 0) arguments.error = "--jobs must be a positive integer";
    } else {
      arguments.error = fmt::format("unknown option '{}'; see --help", flag);
    }
  }
  return arguments;
}

void print_result(const SearchResult& result) {
  fmt::print("{:20} {:>11} states, {:>12} steps, {:>3} deep, {:>9} liveness runs, {:6.1f} s, {}\n",
             result.scope, result.states, result.steps, result.depth, result.liveness_runs, result.seconds,
             result.counterexample ? "INVARIANT VIOLATED"
             : result.complete     ? "complete"
                                   : "INCOMPLETE: state limit reached");
  if (result.counterexample) {
    std::size_t number = 0;
    for (const std::string& step : result.counterexample->steps) fmt::print("  {:>2}. {}\n", ++number, step);
    fmt::print("  violation: {}\n", result.counterexample->violation);
  }
  std::fflush(stdout);
}

// Explores the scopes in parallel, and starts no further scope after a violation.
std::vector<SearchResult> explore_all(const std::vector<Exploration>& scopes, std::size_t jobs) {
  std::vector<SearchResult> all;
  std::mutex mutex;
  std::atomic<std::size_t> next = 0;
  std::atomic<bool> found = false;
  const auto work = [&] {
    for (std::size_t i = next++; i < scopes.size() && !found; i = next++) {
      SearchResult result = scopes[i]();
      const std::lock_guard lock(mutex);
      print_result(result);
      found = found || result.counterexample.has_value();
      all.push_back(std::move(result));
    }
  };
  std::vector<std::thread> threads;
  for (std::size_t i = 0; i < jobs; ++i) threads.emplace_back(work);
  for (std::thread& thread : threads) thread.join();
  return all;
}

std::string to_json(const std::vector<SearchResult>& all, std::size_t scopes, const std::string& bug) {
  std::uint64_t states = 0;
  std::uint64_t steps = 0;
  std::uint64_t liveness_runs = 0;
  bool complete = all.size() == scopes;
  std::string violation;
  std::string scope_list;
  for (const SearchResult& result : all) {
    states += result.states;
    steps += result.steps;
    liveness_runs += result.liveness_runs;
    complete = complete && result.complete;
    if (result.counterexample) violation = result.counterexample->violation;
    scope_list +=
        fmt::format(R"({}{{"scope":"{}","states":{},"steps":{},"depth":{},"complete":{},"seconds":{:.1f}}})",
                    scope_list.empty() ? "" : ",", result.scope, result.states, result.steps, result.depth,
                    result.complete, result.seconds);
  }
  const std::string bug_fields =
      bug.empty() ? "" : fmt::format(R"("bug":"{}","caught":{},)", bug, !violation.empty());
  return fmt::format(
      R"({{"exhaustive":true,{}"complete":{},"states":{},"steps":{},"liveness_runs":{},"violation":"{}","scopes":[{}]}})",
      bug_fields, complete, states, steps, liveness_runs, violation, scope_list);
}

bool enable_bug(const std::string& name) {
  for (const InjectedBug& bug : injected_bugs()) {
    if (name != bug.name) continue;
    bugs::active = bug.name;
    return true;
  }
  fmt::print(stderr, "vow_explore: unknown injected bug '{}'; see --list-bugs\n", name);
  return false;
}

int run(const Arguments& arguments) {
  if (!arguments.error.empty()) return fmt::print(stderr, "vow_explore: {}\n", arguments.error), 2;
  if (arguments.help) return fmt::print("{}", usage), 0;
  if (arguments.list_bugs) {
    for (const InjectedBug& bug : injected_bugs()) fmt::print("{:36} {}\n", bug.name, bug.description);
    return 0;
  }
  if (!arguments.bug.empty() && !enable_bug(arguments.bug)) return 2;
  make_checks_throw();
  // Every injected bug shows in the quick scopes, which also give the shortest counterexamples.
  const bool small = arguments.quick || !arguments.bug.empty();
  std::vector<Exploration> scopes = explorations(false, small);
  for (const Exploration& scope : explorations(true, small)) scopes.push_back(scope);
  const std::vector<SearchResult> all = explore_all(scopes, arguments.jobs);
  const std::string json = to_json(all, scopes.size(), arguments.bug);
  if (!arguments.json.empty()) std::ofstream(arguments.json) << json << '\n';
  fmt::print("{}\n", json);
  bool found = false;
  bool complete = all.size() == scopes.size();
  for (const SearchResult& result : all) {
    found = found || result.counterexample.has_value();
    complete = complete && result.complete;
  }
  if (!arguments.bug.empty()) return found ? 0 : 1;
  return !found && complete ? 0 : 1;
}

}  // namespace
}  // namespace vow::explore

int main(int argc, char** argv) { return vow::explore::run(vow::explore::parse(argc, argv)); }
