// vow_sim: see arguments.cc for the options and docs/internals/simulator.md for an overview.
#include <chrono>
#include <cstdio>
#include <fstream>
#include <random>

#include <fmt/format.h>
#include <unistd.h>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "tests/sim/arguments.h"
#include "tests/sim/bug_catalog.h"
#include "tests/sim/report.h"
#include "tests/sim/runner.h"
#include "tests/sim/shrink.h"

namespace vow::sim {
namespace {

constexpr std::uint64_t min_seeds_for_coverage = 200;
constexpr std::chrono::seconds shrink_limit{60};

std::uint64_t fresh_seed() {
  std::random_device device;
  return (std::uint64_t{device()} << 16 ^ device()) & 0xffffffffffff;
}

void finish(const Arguments& arguments, const std::string& json) {
  if (!arguments.json.empty()) std::ofstream(arguments.json) << json << '\n';
  fmt::print("{}\n", json);
}

void print_failure(const RunResult& result, const Restrictions& restrictions, const std::string& bug) {
  fmt::print("seed {} FAILED: {}\n  {}\n  reproduce: {} --seed {}{}\n", result.seed, result.check,
             result.details, bug.empty() ? "./dev sim" : "./dev sim --inject " + bug, result.seed,
             to_string(restrictions));
  std::fflush(stdout);
}

// Periodic progress output on stderr.
class Progress {
 public:
  explicit Progress(std::uint64_t total) : total_(total), interval_(isatty(2) ? 0.2 : 10.0) {}

  void update(const Report& report) {
    const auto now = std::chrono::steady_clock::now();
    if (std::chrono::duration<double>(now - last_).count() < interval_) return;
    last_ = now;
    fmt::print(stderr, "{}{} of {} seeds, {} failed{}", isatty(2) ? "\r" : "", report.seeds(), total_,
               report.failed().size(), isatty(2) ? "" : "\n");
    std::fflush(stderr);
    printed_ = true;
  }
  ~Progress() {
    if (printed_ && isatty(2)) fmt::print(stderr, "\n");
  }

 private:
  std::uint64_t total_;
  double interval_;
  std::chrono::steady_clock::time_point last_ = std::chrono::steady_clock::now();
  bool printed_ = false;
};

std::vector<Job> make_jobs(const Arguments& arguments, std::uint64_t first) {
  fmt::print("seeds {} to {}\n", first, first + arguments.seeds - 1);
  std::fflush(stdout);
  std::vector<Job> jobs;
  for (std::uint64_t i = 0; i < arguments.seeds; ++i) jobs.push_back({first + i, arguments.restrictions});
  return jobs;
}

int run_one(const Arguments& arguments) {
  const RunResult result = run_seed(*arguments.seed, arguments.restrictions, stdout);
  Report report;
  report.add(result);
  if (result.failed) print_failure(result, arguments.restrictions, arguments.bug);
  fmt::print("trace #{:016x}, {} events\n", result.trace_hash, result.counters.events);
  if (arguments.bug.empty()) {
    finish(arguments, report.json());
    return result.failed ? 1 : 0;
  }
  finish(arguments, report.json(InjectionResult{arguments.bug, result.failed, result.check, 1}));
  return result.failed ? 0 : 1;
}

std::uint64_t first_seed_of(const Arguments& arguments) {
  return arguments.first_seed ? *arguments.first_seed : fresh_seed();
}

int run_many(const Arguments& arguments) {
  Report report;
  std::uint64_t first = first_seed_of(arguments);
  const auto run = [&] {
    Progress progress(report.seeds() + arguments.seeds);
    run_jobs(make_jobs(arguments, first), {.processes = arguments.jobs},
             [&](const RunResult& result, const Restrictions& restrictions) {
               report.add(result);
               if (result.failed) print_failure(result, restrictions, "");
               progress.update(report);
               return true;
             });
    first += arguments.seeds;
  };
  run();
  // An event that occurs in 1% of seeds is sometimes absent by chance. Run more seeds before reporting it.
  const bool checks_coverage = arguments.seeds >= min_seeds_for_coverage && arguments.restrictions.is_empty();
  for (int more = 4; checks_coverage && more > 0 && !report.sometimes().uncovered().empty(); --more) run();
  if (arguments.rare) {
    for (std::size_t i = 0; i < rare_count; ++i)
      fmt::print("{:>9} times: {}\n", report.sometimes().counts()[i], rare_descriptions[i]);
  }
  bool has_coverage_gap = false;
  if (checks_coverage) {
    for (const std::string& description : report.sometimes().uncovered()) {
      fmt::print("not covered in {} seeds: {}\n", report.seeds(), description);
      has_coverage_gap = true;
    }
  }
  finish(arguments, report.json());
  return report.failed().empty() && !has_coverage_gap ? 0 : 1;
}

int run_injected_bug(const Arguments& arguments) {
  Report report;
  Progress progress(arguments.seeds);
  std::optional<FailingRun> found;
  const RunnerOptions runner{.processes = arguments.jobs};
  run_jobs(make_jobs(arguments, first_seed_of(arguments)), runner,
           [&](const RunResult& result, const Restrictions& restrictions) {
             report.add(result);
             progress.update(report);
             if (result.failed) found = FailingRun{{result.seed, restrictions}, result};
             return !found;
           });
  InjectionResult outcome{arguments.bug, found.has_value(), {}, report.seeds()};
  if (found) {
    outcome.caught_by = found->result.check;
    if (arguments.shrink) {
      found = shrink(*found, runner, shrink_limit);
      (void)run_seed(found->job.seed, found->job.restrictions, stdout);
    }
    print_failure(found->result, found->job.restrictions, arguments.bug);
  }
  finish(arguments, report.json(outcome));
  return found ? 0 : 1;
}

int list_bugs() {
  for (const InjectedBug& bug : injected_bugs()) {
    const bool by_other_tests = bug.detector == InjectedBug::Detector::other_tests;
    fmt::print("{:36} {}{}\n", bug.name, bug.description, by_other_tests ? " (detected by other tests)" : "");
  }
  return 0;
}

// Enables the bug, and selects the scenario that detects it unless one was given.
bool enable_bug(Arguments& arguments) {
  for (const InjectedBug& bug : injected_bugs()) {
    if (arguments.bug != bug.name) continue;
    bugs::active = bug.name;
    if (!arguments.restrictions.kind) arguments.restrictions.kind = bug.scenario();
    return true;
  }
  fmt::print(stderr, "vow_sim: unknown injected bug '{}'; see --list-bugs\n", arguments.bug);
  return false;
}

int run(Arguments arguments) {
  if (arguments.help) return fmt::print("{}", usage), 0;
  if (arguments.list_bugs) return list_bugs();
  if (!arguments.bug.empty() && !enable_bug(arguments)) return 2;
  make_checks_throw();
  if (arguments.seed) return run_one(arguments);
  return arguments.bug.empty() ? run_many(arguments) : run_injected_bug(arguments);
}

}  // namespace
}  // namespace vow::sim

int main(int argc, char** argv) {
  const auto arguments = vow::sim::parse(argc, argv);
  if (!arguments) {
    fmt::print(stderr, "vow_sim: {}\n", arguments.error());
    return 2;
  }
  return vow::sim::run(*arguments);
}
