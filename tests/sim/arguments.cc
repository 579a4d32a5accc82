#include "tests/sim/arguments.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <thread>

#include <fmt/format.h>

namespace vow::sim {
namespace {

template <class T>
bool parse_into(std::string_view text, T& value) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  return error == std::errc() && end == text.data() + text.size() && !text.empty();
}

bool parse_fault_list(std::string_view list, Restrictions& restrictions) {
  while (!list.empty()) {
    const std::string_view name = list.substr(0, list.find(','));
    const auto chaos = parse_chaos(name);
    if (!chaos) return false;
    restrictions.without.insert(*chaos);
    list.remove_prefix(std::min(list.size(), name.size() + 1));
  }
  return true;
}

bool parse_option(std::string_view option, std::string_view value, Arguments& arguments) {
  if (option == "--seeds") return parse_into(value, arguments.seeds) && arguments.seeds > 0;
  if (option == "--first-seed") return parse_into(value, arguments.first_seed.emplace());
  if (option == "--seed") return parse_into(value, arguments.seed.emplace());
  if (option == "--jobs") return parse_into(value, arguments.jobs) && arguments.jobs > 0;
  if (option == "--max-nodes") return parse_into(value, arguments.restrictions.max_nodes.emplace());
  if (option == "--without") return parse_fault_list(value, arguments.restrictions);
  if (option == "--store") {
    arguments.restrictions.sqlite = value == "sqlite";
    return value == "sqlite" || value == "memory";
  }
  if (option == "--world") {
    arguments.restrictions.kind =
        value == "coordinator" ? ScenarioKind::coordinator : ScenarioKind::registers;
    return value == "coordinator" || value == "registers";
  }
  if (option == "--json")
    arguments.json = value;
  else if (option == "--inject")
    arguments.bug = value;
  else
    return false;
  return !value.empty();
}

}  // namespace

const char* const usage =
    "vow_sim: deterministic simulation of a cluster under fault injection\n"
    "\n"
    "  --seeds N         number of seeds to run (default: 200)\n"
    "  --first-seed S    run seeds S, S+1, ... (default: random)\n"
    "  --seed S          run only this seed and print its trace\n"
    "  --jobs J          number of seeds to run in parallel (default: one per CPU)\n"
    "  --json FILE       also write the JSON summary to FILE\n"
    "  --without A,B     disable these kinds of faults\n"
    "  --max-nodes N     maximum initial cluster size\n"
    "  --store KIND      memory or sqlite (default: chosen by the seed)\n"
    "  --world KIND      registers or coordinator (default: chosen by the seed)\n"
    "  --inject NAME     enable an injected bug, find a seed that detects it, and print a minimized trace\n"
    "  --rare            print how often each rare event occurred\n"
    "  --no-shrink       with --inject: do not minimize the failing run\n"
    "  --list-bugs       list the injected bugs\n"
    "\n"
    "The last line on stdout is a JSON summary. The exit status is 0 if no seed failed and, with 200 or\n"
    "more seeds, every rare event occurred. With --inject it is 0 if the bug was detected.\n";

Result<Arguments, std::string> parse(int argc, const char* const* argv) {
  Arguments arguments;
  arguments.jobs = std::max(1u, std::thread::hardware_concurrency());
  for (int i = 1; i < argc; ++i) {
    std::string_view option = argv[i];
    if (option == "--help")
      arguments.help = true;
    else if (option == "--list-bugs")
      arguments.list_bugs = true;
    else if (option == "--rare")
      arguments.rare = true;
    else if (option == "--no-shrink")
      arguments.shrink = false;
    else {
      std::string_view value;
      if (const auto equals = option.find('='); equals != std::string_view::npos) {
        value = option.substr(equals + 1);
        option = option.substr(0, equals);
      } else if (i + 1 < argc) {
        value = argv[++i];
      }
      if (!parse_option(option, value, arguments))
        return Failure{fmt::format("invalid argument '{} {}'; see vow_sim --help", option, value)};
    }
  }
  return arguments;
}

}  // namespace vow::sim
