#include "tests/raft/script.h"

#include <algorithm>
#include <functional>
#include <map>
#include <sstream>
#include <stdexcept>

#include "common/base/check.h"
#include "tests/raft/script_world.h"

namespace vow::raft {
namespace {

using Words = std::vector<std::string>;

std::uint64_t number(const std::string& word) {
  try {
    return std::stoull(word);
  } catch (const std::exception&) {
    throw std::invalid_argument("'" + word + "' is not a number");
  }
}

NodeId node(const Words& words, std::size_t index) {
  if (index >= words.size()) throw std::invalid_argument("missing node ID");
  return NodeId(number(words[index]));
}

// Parses an argument such as "voters=1,2,3".
std::set<NodeId> nodes(const Words& words, const std::string& name) {
  std::set<NodeId> result;
  for (const std::string& word : words) {
    if (!word.starts_with(name + "=")) continue;
    std::stringstream list(word.substr(name.size() + 1));
    for (std::string item; std::getline(list, item, ',');) result.insert(NodeId(number(item)));
  }
  return result;
}

// Parses an argument such as "heartbeat-ticks=2".
std::uint32_t number(const Words& words, const std::string& name, std::uint32_t fallback) {
  for (const std::string& word : words) {
    if (word.starts_with(name + "=")) return static_cast<std::uint32_t>(number(word.substr(name.size() + 1)));
  }
  return fallback;
}

Options options(const Words& words) {
  Options options;
  options.max_promotion_lag = 2;
  const bool single_entry = std::find(words.begin(), words.end(), "one-entry-per-append") != words.end();
  options.max_append_entries = single_entry ? 1 : 1000;
  options.heartbeat_ticks = number(words, "heartbeat-ticks", options.heartbeat_ticks);
  options.write_timeout_ticks = number(words, "write-timeout-ticks", options.write_timeout_ticks);
  return options;
}

// Selects messages by an optional link ("1->2" or "*->2") and an optional substring.
void messages(ScriptWorld& world, const Words& words, ScriptWorld::Action action) {
  NodeId from, to;
  std::string substring;
  for (std::size_t i = 1; i < words.size(); ++i) {
    const auto arrow = words[i].find("->");
    if (i == 1 && arrow != std::string::npos) {
      const std::string left = words[i].substr(0, arrow), right = words[i].substr(arrow + 2);
      if (left != "*") from = NodeId(number(left));
      if (right != "*") to = NodeId(number(right));
    } else {
      substring += (substring.empty() ? "" : " ") + words[i];
    }
  }
  world.process_messages(from, to, action, substring);
}

using Command = std::function<void(ScriptWorld&, const Words&)>;

const std::map<std::string, Command>& commands() {
  using W = ScriptWorld;
  static const std::map<std::string, Command> all{
      {"start",
       [](W& w, const Words& a) {
         w.start({nodes(a, "voters"), nodes(a, "learners")}, nodes(a, "joiners"), options(a));
       }},
      {"tick",
       [](W& w, const Words& a) { w.tick(node(a, 1), a.size() > 2 ? std::uint32_t(number(a[2])) : 1); }},
      {"timeout", [](W& w, const Words& a) { w.time_out(node(a, 1)); }},
      {"propose", [](W& w, const Words& a) { w.propose(node(a, 1), a.at(2)); }},
      {"read", [](W& w, const Words& a) { w.read(node(a, 1), number(a.at(2))); }},
      {"membership",
       [](W& w, const Words& a) {
         w.change_membership(node(a, 1), {nodes(a, "voters"), nodes(a, "learners")});
       }},
      {"finalize", [](W& w, const Words& a) { w.finalize(node(a, 1)); }},
      {"transfer", [](W& w, const Words& a) { w.transfer(node(a, 1), node(a, 2)); }},
      {"disk-full", [](W& w, const Words& a) { w.set_writable(node(a, 1), false); }},
      {"disk-free", [](W& w, const Words& a) { w.set_writable(node(a, 1), true); }},
      {"disk-stall", [](W& w, const Words& a) { w.set_disk_stalled(node(a, 1), true); }},
      {"disk-resume", [](W& w, const Words& a) { w.set_disk_stalled(node(a, 1), false); }},
      {"limit-log", [](W& w, const Words& a) { w.set_max_log_bytes(node(a, 1), number(a.at(2))); }},
      {"persist",
       [](W& w, const Words& a) { w.persist(node(a, 1), a.size() > 2 ? number(a[2]) : SIZE_MAX); }},
      {"crash", [](W& w, const Words& a) { w.crash(node(a, 1)); }},
      {"restart", [](W& w, const Words& a) { w.restart(node(a, 1)); }},
      {"upgrade",
       [](W& w, const Words& a) { w.upgrade(node(a, 1), static_cast<std::uint32_t>(number(a.at(2)))); }},
      {"deliver", [](W& w, const Words& a) { messages(w, a, W::Action::deliver); }},
      {"drop", [](W& w, const Words& a) { messages(w, a, W::Action::drop); }},
      {"duplicate", [](W& w, const Words& a) { messages(w, a, W::Action::duplicate); }},
      {"stabilize", [](W& w, const Words&) { w.stabilize(); }},
      {"isolate", [](W& w, const Words& a) { w.isolate(node(a, 1)); }},
      {"heal", [](W& w, const Words&) { w.heal(); }},
      {"compact", [](W& w, const Words& a) { w.compact(node(a, 1)); }},
      {"send-snapshot", [](W& w, const Words& a) { w.send_snapshot(node(a, 1), node(a, 2)); }},
      {"status", [](W& w, const Words&) { w.show_status(); }},
      {"log", [](W& w, const Words& a) { w.show_log(node(a, 1)); }},
      {"in-flight", [](W& w, const Words&) { w.show_in_flight(); }},
  };
  return all;
}

Words split(const std::string& line) {
  std::istringstream in(line);
  Words words;
  for (std::string word; in >> word;) words.push_back(word);
  return words;
}

void run_command(ScriptWorld& world, const std::string& step) {
  const Words words = split(step);
  const auto command = commands().find(words.empty() ? "" : words.front());
  if (command == commands().end()) throw std::invalid_argument("unknown command: " + step);
  command->second(world, words);
}

// Runs a line of commands separated by ";". The prefix "quietly" suppresses the trace.
std::string run_line(ScriptWorld& world, std::string line, bool& aborted) {
  const std::string quietly = "quietly ";
  const bool quiet = line.starts_with(quietly);
  if (quiet) line.erase(0, quietly.size());
  std::istringstream steps(line);
  try {
    for (std::string step; std::getline(steps, step, ';');) run_command(world, step);
  } catch (const CheckFailed& failed) {
    aborted = true;
    const std::string text = failed.what();
    return world.take_trace() + text.substr(text.find("check failed:")) + "\n";
  } catch (const std::exception& error) {
    aborted = true;
    return std::string("bad step: ") + error.what() + "\n";
  }
  std::string trace = world.take_trace();
  if (quiet) return "";
  return trace.empty() ? "ok\n" : trace;
}

}  // namespace

std::string run_script(const std::string& script) {
  make_checks_throw();
  ScriptWorld world;
  std::istringstream in(script);
  std::string result;
  bool aborted = false;
  for (std::string line; std::getline(in, line);) {
    if (line.empty() || line.starts_with("#")) {
      result += line + "\n";
      continue;
    }
    result += line + "\n----\n" + (aborted ? "not reached\n" : run_line(world, line, aborted)) + "\n";
    // Skip the recorded trace.
    if (std::string next; std::getline(in, next) && next == "----") {
      while (std::getline(in, next) && !next.empty()) {
      }
    }
  }
  return result;
}

}  // namespace vow::raft
