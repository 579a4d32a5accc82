#include "coordinator/cli/commands/history_query.h"

#include <algorithm>
#include <exception>
#include <optional>
#include <utility>

#include <fmt/ostream.h>

#include "coordinator/api/calls/json.h"
#include "coordinator/common/json/json.h"
#include "coordinator/history/search.h"

namespace vow::cli {
namespace {

template <class T>
T read_as(const Json& json) {
  const auto object = json::parse_object(json.pretty());
  if (!object) throw NotUnderstood(object.error());
  T read;
  if (api::Mistake mistake; !api::from_json({}, *object, read, mistake))
    throw NotUnderstood("it may be of another version: " + mistake.text());
  return read;
}

std::string path_of(const wire::SearchHistory& about) {
  std::string query = fmt::format("/v1/history?limit={}", about.limit);
  const auto add = [&](bool is_set, const char* name, const std::string& value) {
    if (is_set) query += fmt::format("&{}={}", name, escaped(value));
  };
  add(about.__isset.id, "id", about.id);
  add(about.__isset.kind, "kind", to_string(about.kind));
  add(about.__isset.name, "name", about.name);
  add(about.__isset.state, "state", about.state);
  add(about.__isset.resource, "resource", about.resource);
  add(about.__isset.text, "text", about.text);
  add(about.since_ms != 0, "since_ms", std::to_string(about.since_ms));
  add(about.until_ms != 0, "until_ms", std::to_string(about.until_ms));
  return query;
}

// What one member has. It may look back in several steps.
wire::History ask_one(const Client& client, const Endpoint& at, const std::string& what,
                      wire::SearchHistory about) {
  history::Merged merged;
  wire::History all;
  while (true) {
    const Json json = client.get_at(at, what, path_of(about)).json;
    auto found = read_as<wire::History>(json);
    for (auto& each : found.transactions) merged.add(std::move(each));
    for (auto& each : found.sagas) merged.add(std::move(each));
    all.node = found.node;
    all.since_ms = found.since_ms;
    all.commits_since_ms = found.commits_since_ms;
    all.gaps.insert(all.gaps.end(), found.gaps.begin(), found.gaps.end());
    const bool is_enough = merged.size() >= static_cast<std::size_t>(about.limit);
    if (found.looked_back_to_ms == 0 || is_enough) break;
    // What ended in the same millisecond is looked at again, unless that would go on for ever.
    const bool goes_on = about.until_ms == 0 || found.looked_back_to_ms < about.until_ms;
    about.until_ms = goes_on ? found.looked_back_to_ms : about.until_ms - 1;
  }
  merged.move_to(all, static_cast<std::size_t>(about.limit));
  return all;
}

bool overlap(const wire::Gap& a, const wire::Gap& b) { return a.from_ms <= b.to_ms && b.from_ms <= a.to_ms; }

// Commits and ends of sagas are known to every member that was there; rollbacks only to the one that led.
void remark_gaps(const std::vector<wire::History>& all, std::vector<std::string>& remarks) {
  const auto knows = [](const wire::History& one, const wire::Gap& gap) {
    return one.commits_since_ms != 0 && one.commits_since_ms <= gap.from_ms &&
           std::none_of(one.gaps.begin(), one.gaps.end(),
                        [&](const wire::Gap& its) { return overlap(gap, its); });
  };
  for (const wire::History& one : all) {
    for (const wire::Gap& gap : one.gaps) {
      const bool others_know = !gap.lost && std::any_of(all.begin(), all.end(),
                                                        [&](const auto& other) { return knows(other, gap); });
      if (!others_know)
        remarks.push_back(fmt::format("node {} could keep nothing from {} to {}: something may be missing",
                                      one.node, ago(gap.from_ms), ago(gap.to_ms)));
    }
  }
}

std::int64_t earliest(const std::vector<wire::History>& all, std::int64_t wire::History::*of) {
  std::int64_t first = 0;
  for (const wire::History& each : all)
    if (each.*of != 0 && (first == 0 || each.*of < first)) first = each.*of;
  return first;
}

}  // namespace

Past ask_for_past(const Client& client, const std::string& what, wire::SearchHistory about) {
  Past past;
  history::Merged merged;
  std::vector<wire::History> all;
  for (const auto& [node, at] : client.members(what)) {
    try {
      all.push_back(ask_one(client, at, what, about));
    } catch (const CommandFailed& failed) {
      past.remarks.push_back(
          fmt::format("node {} at {} has not said what it knows, such as rollbacks from when it led: {}",
                      node, to_string(at), failed.complaint().why));
      continue;
    }
    for (auto& each : all.back().transactions) merged.add(std::move(each));
    for (auto& each : all.back().sagas) merged.add(std::move(each));
  }
  if (all.empty())
    throw CommandFailed({what, "", past.remarks.empty() ? "the cell has no members" : past.remarks.front(),
                         "`vow cluster status` shows the members.", "VOW-4001"});
  remark_gaps(all, past.remarks);
  past.found.since_ms = earliest(all, &wire::History::since_ms);
  past.found.commits_since_ms = earliest(all, &wire::History::commits_since_ms);
  merged.move_to(past.found, static_cast<std::size_t>(about.limit));
  return past;
}

Json to_json(const wire::History& history) { return Json::parse(api::to_json(history)); }

namespace {

// None: nobody knows it.
template <class T>
std::optional<Json> merged_with(const std::optional<Json>& known, std::vector<T> wire::History::*kind,
                                wire::History past) {
  history::Merged merged;
  for (T& each : past.*kind) merged.add(std::move(each));
  if (known) merged.add(read_as<T>(*known));
  merged.move_to(past, 1);
  if ((past.*kind).empty()) return std::nullopt;
  return Json::parse(api::to_json((past.*kind).front()));
}

}  // namespace

Json find_also_in_past(const Context& context, wire::Kind::type kind, const std::string& id,
                       const std::string& path, const std::function<bool(const Json&)>& is_all) {
  const Client client = context.client();
  const bool is_saga = kind == wire::Kind::saga;
  std::optional<Json> found;
  std::exception_ptr unknown;
  try {
    found =
        client.get_from_leader(fmt::format("cannot show {} {}", is_saga ? "saga" : "transaction", id), path)
            .json;
    if (is_all(*found)) return *found;
  } catch (const CommandFailed& failed) {
    if (failed.complaint().code != code_of_not_found) throw;
    unknown = std::current_exception();
  }
  // What the leader has said is shown in any case.
  const auto remark = [&](const std::string& what) { fmt::print(context.err, "vow: {}\n", what); };
  try {
    wire::SearchHistory about;
    about.__set_id(id);
    about.__set_kind(kind);
    Past past = ask_for_past(client, fmt::format("cannot look for {}", id), about);
    for (const std::string& each : past.remarks) remark(each);
    auto more = is_saga ? merged_with(found, &wire::History::sagas, std::move(past.found))
                        : merged_with(found, &wire::History::transactions, std::move(past.found));
    if (more) return *std::move(more);
  } catch (const CommandFailed& failed) {
    remark(failed.complaint().why);
  } catch (const NotUnderstood& failed) {
    remark(failed.what());
  }
  if (!found) std::rethrow_exception(unknown);
  return *std::move(found);
}

}  // namespace vow::cli
