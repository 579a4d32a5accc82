#include "coordinator/cli/client/history_query.h"

#include <algorithm>
#include <exception>
#include <limits>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "coordinator/cli/format/cluster.h"
#include "coordinator/cli/format/time.h"
#include "coordinator/cli/format/tx.h"
#include "coordinator/history/search.h"

namespace vow::cli {
namespace {

// Searches the history of one member, using several requests if the scan is truncated.
wire::History ask_one(const Client& client, const Endpoint& at, const std::string& what,
                      wire::SearchHistory about) {
  history::Merged merged;
  wire::History all;
  while (true) {
    auto found = client.call_nodes({at}, what, calls::search_history, about).body;
    for (auto& each : found.transactions) merged.add(std::move(each));
    for (auto& each : found.sagas) merged.add(std::move(each));
    all.node = found.node;
    all.since_ms = found.since_ms;
    all.commits_since_ms = found.commits_since_ms;
    all.gaps.insert(all.gaps.end(), found.gaps.begin(), found.gaps.end());
    const bool is_enough = merged.size() >= static_cast<std::size_t>(about.limit);
    if (found.looked_back_to_ms == 0 || is_enough) break;
    // Rescan the boundary millisecond, unless the previous request made no progress.
    const bool goes_on = about.until_ms == 0 || found.looked_back_to_ms < about.until_ms;
    about.until_ms = goes_on ? found.looked_back_to_ms : about.until_ms - 1;
  }
  merged.move_to(all, static_cast<std::size_t>(about.limit));
  return all;
}

bool overlap(const wire::Gap& a, const wire::Gap& b) { return a.from_ms <= b.to_ms && b.from_ms <= a.to_ms; }

// Adds a warning for each gap that no other member covers. Every member records commits and sagas, but only
// the leader records rollbacks.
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
        remarks.push_back(fmt::format("node {} recorded no history from {} to {}; results may be incomplete",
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
  const auto cluster = client.call(what, calls::show_cluster);
  for (const wire::Member& member : cluster->members) {
    const auto at = http_address(cluster, member);
    if (!at) continue;
    try {
      all.push_back(ask_one(client, *at, what, about));
    } catch (const CommandFailed& failed) {
      past.remarks.push_back(
          fmt::format("cannot query node {} at {}; results may omit rollbacks from its terms as leader: {}",
                      display_name(member), to_string(*at), failed.complaint().why));
      continue;
    }
    for (auto& each : all.back().transactions) merged.add(std::move(each));
    for (auto& each : all.back().sagas) merged.add(std::move(each));
  }
  if (all.empty())
    throw CommandFailed({what, "", past.remarks.empty() ? "the cluster has no members" : past.remarks.front(),
                         "See `vow cluster status`.", "VOW-4001"});
  remark_gaps(all, past.remarks);
  past.found.since_ms = earliest(all, &wire::History::since_ms);
  past.found.commits_since_ms = earliest(all, &wire::History::commits_since_ms);
  merged.move_to(past.found, static_cast<std::size_t>(about.limit));
  return past;
}

namespace {

// Skips the history if `is_complete` holds for the leader's response.
template <class Request, class Shown, class Predicate>
Reply<Shown> find_with_history(const Context& context, ApiCall<Request, Shown> show, const Request& request,
                               const std::string& id, wire::Kind::type kind,
                               std::vector<Shown> wire::History::*list, Predicate is_complete) {
  const Client client = context.client();
  std::optional<Reply<Shown>> found;
  std::exception_ptr not_found;
  try {
    found = client.call_leader(fmt::format("cannot show {} {}", to_string(kind), id), show, request);
    if (is_complete(found->body)) return *found;
  } catch (const CommandFailed& failed) {
    if (failed.complaint().code != code_of_not_found) throw;
    not_found = std::current_exception();
  }
  try {
    wire::SearchHistory search;
    search.__set_id(id);
    search.__set_kind(kind);
    Past past = ask_for_past(client, fmt::format("cannot search the history for {}", id), search);
    for (const std::string& each : past.remarks) context.report({each});
    std::vector<Shown>& entries = past.found.*list;
    if (!entries.empty()) {
      history::Merged merged;
      for (Shown& each : entries) merged.add(std::move(each));
      if (found) merged.add(found->body);
      merged.move_to(past.found, 1);
      return {entries.front(), parse_json(api::to_json(entries.front())), {}};
    }
  } catch (const CommandFailed& failed) {
    context.report({failed.complaint().why});  // The leader's response is still shown.
  }
  if (!found) std::rethrow_exception(not_found);
  return *std::move(found);
}

}  // namespace

void add_names(const Client& client, const Endpoint& node, std::span<wire::TransactionShown> transactions) {
  std::map<std::string, std::string*> unnamed;  // by xid
  wire::SearchHistory search;
  search.since_ms = std::numeric_limits<std::int64_t>::max();
  for (wire::TransactionShown& each : transactions) {
    if (!each.name.empty() || (each.state != "committing" && each.state != "committed")) continue;
    unnamed[each.xid] = &each.name;
    search.since_ms = std::min(search.since_ms, each.begun_ms);
  }
  if (unnamed.empty()) return;
  if (unnamed.size() == 1) search.__set_id(unnamed.begin()->first);
  search.__set_kind(wire::Kind::transaction);
  search.limit = std::max(1'000, static_cast<std::int32_t>(unnamed.size()));
  try {
    const auto history = client.call_nodes({node}, "cannot look up names", calls::search_history, search);
    for (const wire::TransactionShown& each : history->transactions)
      if (const auto found = unnamed.find(each.xid); found != unnamed.end()) *found->second = each.name;
  } catch (const CommandFailed&) {
    return;  // The history may be disabled.
  }
}

Reply<wire::TransactionShown> find_transaction(const Context& context, const std::string& xid) {
  wire::Transaction request;
  request.xid = xid;
  auto found = find_with_history(context, calls::show_transaction, request, xid, wire::Kind::transaction,
                                 &wire::History::transactions,
                                 [](const auto& known) { return !is_over(known) || known.ended_ms != 0; });
  if (found.node.is_set()) add_names(context.client(), found.node, {&found.body, 1});
  return found;
}

// Only the history has the attempts of a saga.
Reply<wire::SagaShown> find_saga(const Context& context, const std::string& id) {
  wire::Saga request;
  request.saga = id;
  return find_with_history(context, calls::show_saga, request, id, wire::Kind::saga, &wire::History::sagas,
                           [](const auto&) { return false; });
}

}  // namespace vow::cli
