#include "cli/client/ids.h"

#include <map>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/client/history_query.h"
#include "cli/client/routing.h"
#include "cli/format/cluster.h"
#include "cli/format/table.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"

namespace vow::cli {
namespace {

constexpr std::size_t min_suffix_size = 4;
constexpr std::int32_t search_limit = 10'000;  // the largest limit that the API accepts
constexpr int max_pages = 10;

const std::string& id_of(const wire::TransactionInfo& transaction) { return transaction.xid; }
const std::string& id_of(const wire::SagaInfo& saga) { return saga.saga; }

// Returns the abbreviation without its ellipsis, or an empty string if it cannot be the end of an ID.
std::string parse_suffix(std::string_view input) {
  for (const std::string_view ellipsis : {"…", "..."}) {
    if (input.starts_with(ellipsis)) input.remove_prefix(ellipsis.size());
  }

  const bool is_valid =
      input.size() >= min_suffix_size &&
      input.find_first_not_of("0123456789abcdefghijklmnopqrstuv.") == std::string_view::npos;
  return is_valid ? std::string(input) : std::string();
}

CommandFailed ambiguous(const std::string& input, const std::vector<std::string>& candidates) {
  return CommandFailed({fmt::format("'{}' is ambiguous", input), "",
                        fmt::format("it matches {}", fmt::join(candidates, ", ")),
                        "Repeat the command with the full ID.", codes::invalid_arguments});
}

struct SuffixMatch {
  std::string description;
  Context owner;
};
using SuffixMatches = std::map<std::string, SuffixMatch>;  // by ID

// The sources of one kind of ID.
template <class Request, class List, class Info>
struct IdSources {
  wire::HistoryKind::type kind;
  ApiCall<Request, List> list;
  std::vector<Info> List::* listed;
  std::vector<Info> wire::SearchHistoryResponse::* finished;
};

// Adds the matches on one cluster. Returns true if the search covered everything that the cluster remembers.
template <class Request, class List, class Info>
bool search_suffix(const Context& cluster, const IdSources<Request, List, Info>& sources,
                   const std::string& suffix, const std::string& error_prefix, SuffixMatches& matches) {
  const auto& [kind, list, listed, finished] = sources;
  const Client client = cluster.client();
  const auto collect = [&](const std::vector<Info>& items) {
    for (const Info& item : items) {
      if (!id_of(item).ends_with(suffix)) continue;
      const std::string details = item.name.empty() ? item.state : item.name + ", " + item.state;
      matches.try_emplace(id_of(item),
                          SuffixMatch{fmt::format("{} ({})", id_of(item), sanitize(details)), cluster});
    }
  };

  // Search the leader's default list, all of its unfinished entries, and then the history.
  Request request;
  request.limit = search_limit;
  collect(client.list(error_prefix, list, request, listed).body.*listed);

  request.unfinished = true;
  bool is_exhaustive = false;
  for (int page = 0; page < max_pages; ++page) {
    const List response = client.list(error_prefix, list, request, listed).body;
    collect(response.*listed);
    is_exhaustive = response.is_leader && !response.__isset.next_cursor;
    if (!response.is_leader || is_exhaustive) break;
    request.__set_after(response.next_cursor);
  }

  try {
    wire::SearchHistoryRequest search;
    search.__set_kind(kind);
    search.limit = search_limit;
    const HistoryResult result = query_history(client, error_prefix, search);
    collect(result.entries.*finished);
    return is_exhaustive && result.warnings.empty() && std::ssize(result.entries.*finished) < search_limit;
  } catch (const CommandFailed&) {
    return false;
  }
}

template <class Request, class List, class Info>
ResolvedId resolve_suffix(const Context& context, const std::string& input, IdUse use,
                          const IdSources<Request, List, Info>& sources) {
  const wire::HistoryKind::type kind = sources.kind;
  const std::string suffix = parse_suffix(input);
  if (suffix.empty()) {
    throw CommandFailed(
        {fmt::format("'{}' is not a {} ID", input, to_string(kind)), "",
         "expected a full ID or at least its last 4 characters",
         fmt::format("`vow {} list` shows the IDs.", kind == wire::HistoryKind::saga ? "saga" : "tx"),
         codes::invalid_arguments});
  }

  // Search every cluster. If there are several, one that fails only makes the search incomplete.
  const std::string error_prefix = fmt::format("cannot resolve the abbreviation '{}'", input);
  const std::vector<Context> clusters = context.clusters();
  SuffixMatches matches;
  bool is_exhaustive = true;
  for (const Context& cluster : clusters) {
    try {
      const bool is_complete = search_suffix(cluster, sources, suffix, error_prefix, matches);
      if (!is_complete) is_exhaustive = false;
    } catch (const CommandFailed& failed) {
      if (clusters.size() == 1) throw;
      cluster.report(failed.diagnostic());
      is_exhaustive = false;
    }
  }

  std::vector<std::string> candidates;
  for (const auto& [id, match] : matches) candidates.push_back(match.description);
  if (candidates.size() > 1) throw ambiguous(input, candidates);
  if (candidates.empty()) {
    throw CommandFailed({error_prefix, "",
                         fmt::format("no recent {} has an ID that ends with it", to_string(kind)),
                         "Use the full ID.", codes::api_not_found});
  }

  // Reject an admin action after an incomplete search, which may have missed the entry that the operator
  // meant. The action would then change another one.
  if (use == IdUse::admin_action && !is_exhaustive) {
    throw CommandFailed(
        {error_prefix, "", fmt::format("it matches {}, but the search was incomplete", candidates.front()),
         "Nothing was changed. Repeat the command with the full ID.", codes::invalid_arguments});
  }
  return {matches.begin()->first, matches.begin()->second.owner};
}

}  // namespace

ResolvedId resolve_xid(const Context& context, const std::string& input, IdUse use) {
  if (api::is_xid(input)) return {input, route_by_id(context, input)};
  return resolve_suffix(
      context, input, use,
      IdSources<wire::ListTransactionsRequest, wire::ListTransactionsResponse, wire::TransactionInfo>{
          wire::HistoryKind::transaction, calls::list_transactions,
          &wire::ListTransactionsResponse::transactions, &wire::SearchHistoryResponse::transactions});
}

ResolvedId resolve_saga_id(const Context& context, const std::string& input, IdUse use) {
  if (api::is_saga(input)) return {input, route_by_id(context, input)};
  return resolve_suffix(context, input, use,
                        IdSources<wire::ListSagasRequest, wire::ListSagasResponse, wire::SagaInfo>{
                            wire::HistoryKind::saga, calls::list_sagas, &wire::ListSagasResponse::sagas,
                            &wire::SearchHistoryResponse::sagas});
}

wire::MemberInfo resolve_member(const Client& client, const std::string& input) {
  const auto cluster =
      client.call_leader(fmt::format("cannot look up node '{}'", input), calls::show_cluster);

  wire::MemberInfo found;
  found.node = input;
  std::vector<std::string> candidates;
  for (const wire::MemberInfo& member : cluster->members) {
    const bool has_name = !input.empty() && member.name == input;
    if (member.node != input && !has_name) continue;
    found = member;
    candidates.push_back(display_name(member));
  }

  if (candidates.size() > 1) throw ambiguous(input, candidates);
  if (api::is_node(found.node)) return found;
  throw CommandFailed({fmt::format("no member has the ID or name '{}'", input), "", "",
                       "`vow cluster members` lists them.", codes::invalid_arguments});
}

}  // namespace vow::cli
