#include "cli/client/history_query.h"

#include <algorithm>
#include <exception>
#include <limits>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "cli/format/cluster.h"
#include "cli/format/time.h"
#include "cli/format/tx.h"
#include "common/errors/codes.h"
#include "coordinator/history/search.h"

namespace vow::cli {
namespace {

// Searches the history of one member, using several requests if the scan is truncated.
wire::SearchHistoryResponse query_member(const Client& client, const Endpoint& endpoint,
                                         const std::string& error_prefix, wire::SearchHistoryRequest query) {
  history::ResultMerger merged;
  wire::SearchHistoryResponse result;
  std::int64_t contiguous = 0;  // entries that no unscanned entry can displace
  while (true) {
    auto found = client.call_nodes({endpoint}, error_prefix, calls::search_history, query).body;
    const auto is_contiguous = [&](const auto& entry) {
      return entry.end_time_ms == 0 || entry.end_time_ms >= found.scanned_to_ms;
    };
    contiguous += std::ranges::count_if(found.transactions, is_contiguous) +
                  std::ranges::count_if(found.sagas, is_contiguous);

    for (auto& entry : found.transactions) merged.add(std::move(entry));
    for (auto& entry : found.sagas) merged.add(std::move(entry));
    result.node = found.node;
    result.since_ms = found.since_ms;
    result.commits_since_ms = found.commits_since_ms;
    result.gaps.insert(result.gaps.end(), found.gaps.begin(), found.gaps.end());

    const bool is_enough =
        contiguous >= query.limit && merged.size() >= static_cast<std::size_t>(query.limit);
    if (found.scanned_to_ms == 0 || is_enough) break;

    // Rescan the boundary millisecond, unless the previous request made no progress.
    const bool made_progress = query.until_ms == 0 || found.scanned_to_ms < query.until_ms;
    query.until_ms = made_progress ? found.scanned_to_ms : query.until_ms - 1;
  }

  merged.move_to(result, static_cast<std::size_t>(query.limit));
  return result;
}

bool overlap(const wire::HistoryGap& a, const wire::HistoryGap& b) {
  return a.from_ms <= b.to_ms && b.from_ms <= a.to_ms;
}

// Adds a warning for each gap that no other member covers. Every member records commits and sagas, but only
// the leader records rollbacks.
void warn_about_gaps(const std::vector<wire::SearchHistoryResponse>& responses, HistoryResult& result) {
  const auto covers = [](const wire::SearchHistoryResponse& response, const wire::HistoryGap& gap) {
    return response.commits_since_ms != 0 && response.commits_since_ms <= gap.from_ms &&
           std::ranges::none_of(response.gaps,
                                [&](const wire::HistoryGap& other_gap) { return overlap(gap, other_gap); });
  };

  for (const wire::SearchHistoryResponse& response : responses) {
    for (const wire::HistoryGap& gap : response.gaps) {
      const bool is_covered =
          !gap.lost && std::ranges::any_of(responses, [&](const auto& other) { return covers(other, gap); });
      if (is_covered) continue;
      result.entries.gaps.push_back(gap);
      result.warnings.push_back(
          fmt::format("node {} recorded no history from {} to {}; results may be incomplete", response.node,
                      ago(gap.from_ms), ago(gap.to_ms)));
    }
  }
}

std::int64_t earliest(const std::vector<wire::SearchHistoryResponse>& responses,
                      std::int64_t wire::SearchHistoryResponse::* field) {
  std::int64_t first = 0;
  for (const wire::SearchHistoryResponse& response : responses) {
    const std::int64_t time_ms = response.*field;
    if (time_ms != 0 && (first == 0 || time_ms < first)) first = time_ms;
  }
  return first;
}

// Skips the history if `is_complete` holds for the leader's response.
template <class Request, class Info, class Predicate>
Reply<Info> find_with_history(const Context& context, ApiCall<Request, Info> show, const Request& request,
                              const std::string& id, wire::HistoryKind::type kind,
                              std::vector<Info> wire::SearchHistoryResponse::* list, Predicate is_complete) {
  const Client client = context.client();

  // Query the leader first. Keep its `not_found` error for later, because the history may still have an entry
  // that the leader has forgotten.
  std::optional<Reply<Info>> found;
  std::exception_ptr not_found;
  try {
    found = client.call_leader(fmt::format("cannot show {} {}", to_string(kind), id), show, request);
    if (is_complete(found->body)) return *found;
  } catch (const CommandFailed& failed) {
    if (failed.diagnostic().code != codes::api_not_found) throw;
    not_found = std::current_exception();
  }

  // Search the history of all members, and merge the result with the leader's response.
  try {
    wire::SearchHistoryRequest search;
    search.__set_id(id);
    search.__set_kind(kind);
    HistoryResult result = query_history(client, fmt::format("cannot search the history for {}", id), search);
    for (const std::string& entry : result.warnings) context.report({entry});

    std::vector<Info>& entries = result.entries.*list;
    if (!entries.empty()) {
      history::ResultMerger merged;
      for (Info& entry : entries) merged.add(std::move(entry));
      if (found) merged.add(found->body);
      merged.move_to(result.entries, /*limit=*/1);
      return {entries.front(), parse_json(api::to_json(entries.front())), {}};
    }
  } catch (const CommandFailed& failed) {
    context.report({failed.diagnostic().cause});  // The leader's response is still shown.
  }

  if (!found) std::rethrow_exception(not_found);
  return *std::move(found);
}

}  // namespace

HistoryResult query_history(const Client& client, const std::string& error_prefix,
                            const wire::SearchHistoryRequest& query) {
  HistoryResult result;
  history::ResultMerger merged;
  std::vector<wire::SearchHistoryResponse> responses;

  // Query every member, because only the node that was leader knows a rollback. A member that does not
  // respond causes only a warning, unless none responds.
  const auto cluster = client.call(error_prefix, calls::show_cluster);
  for (const wire::MemberInfo& member : cluster->members) {
    const auto endpoint = http_address(cluster, member);
    try {
      if (!endpoint) throw CommandFailed({error_prefix, "", endpoint.error()});
      responses.push_back(query_member(client, *endpoint, error_prefix, query));
    } catch (const CommandFailed& failed) {
      result.warnings.push_back(
          fmt::format("cannot query node {} at {}; results may omit rollbacks from its terms as leader: {}",
                      display_name(member), endpoint ? to_string(*endpoint) : "an unknown address",
                      failed.diagnostic().cause));
      continue;
    }
    for (auto& entry : responses.back().transactions) merged.add(std::move(entry));
    for (auto& entry : responses.back().sagas) merged.add(std::move(entry));
  }

  if (responses.empty()) {
    throw CommandFailed({error_prefix, "",
                         result.warnings.empty() ? "the cluster has no members" : result.warnings.front(),
                         "See `vow cluster status`.", codes::no_node_reachable});
  }

  warn_about_gaps(responses, result);
  result.entries.since_ms = earliest(responses, &wire::SearchHistoryResponse::since_ms);
  result.entries.commits_since_ms = earliest(responses, &wire::SearchHistoryResponse::commits_since_ms);
  merged.move_to(result.entries, static_cast<std::size_t>(query.limit));
  return result;
}

void add_names(const Client& client, const Endpoint& node, std::span<wire::TransactionInfo> transactions) {
  std::map<std::string, wire::TransactionInfo*> unnamed;  // by xid
  wire::SearchHistoryRequest search;
  search.since_ms = std::numeric_limits<std::int64_t>::max();
  for (wire::TransactionInfo& entry : transactions) {
    if (!entry.name.empty() || !has_committed(entry.state)) continue;
    unnamed[entry.xid] = &entry;
    search.since_ms = std::min(search.since_ms, entry.start_time_ms);
  }
  if (unnamed.empty()) return;

  if (unnamed.size() == 1) search.__set_id(unnamed.begin()->first);
  search.__set_kind(wire::HistoryKind::transaction);
  search.limit = std::max(1'000, static_cast<std::int32_t>(unnamed.size()));
  try {
    const auto history = client.call_nodes({node}, "cannot look up names", calls::search_history, search);
    for (const wire::TransactionInfo& entry : history->transactions) {
      const auto found = unnamed.find(entry.xid);
      if (found == unnamed.end()) continue;
      found->second->name = entry.name;
      found->second->labels = entry.labels;
    }
  } catch (const CommandFailed&) {
    return;  // The history may be disabled.
  }
}

Reply<wire::TransactionInfo> find_transaction(const Context& context, const std::string& xid) {
  wire::ShowTransactionRequest request;
  request.xid = xid;
  auto found =
      find_with_history(context, calls::show_transaction, request, xid, wire::HistoryKind::transaction,
                        &wire::SearchHistoryResponse::transactions,
                        [](const auto& known) { return !is_finished(known) || known.end_time_ms != 0; });
  if (found.node.is_set()) add_names(context.client(), found.node, {&found.body, 1});
  if (!found->name.empty()) found.json->set("name", found->name);
  return found;
}

// Only the history has the attempts of a saga.
Reply<wire::SagaInfo> find_saga(const Context& context, const std::string& id) {
  wire::ShowSagaRequest request;
  request.saga = id;
  return find_with_history(context, calls::show_saga, request, id, wire::HistoryKind::saga,
                           &wire::SearchHistoryResponse::sagas, [](const auto&) { return false; });
}

}  // namespace vow::cli
