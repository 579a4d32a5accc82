#include "coordinator/cli/client/ids.h"

#include <map>
#include <vector>

#include <fmt/format.h>

#include "coordinator/cli/client/history_query.h"
#include "coordinator/cli/format/cluster.h"
#include "coordinator/cli/format/table.h"

namespace vow::cli {
namespace {

constexpr std::size_t min_suffix_size = 4;
constexpr std::int32_t search_limit = 10'000;  // the largest limit that the API accepts
constexpr int max_pages = 10;

const std::string& id_of(const wire::TransactionShown& transaction) { return transaction.xid; }
const std::string& id_of(const wire::SagaShown& saga) { return saga.saga; }

// Returns the abbreviation without its ellipsis, or an empty string if it cannot be the end of an ID.
std::string suffix_of(std::string_view given) {
  for (const std::string_view ellipsis : {"…", "..."})
    if (given.starts_with(ellipsis)) given.remove_prefix(ellipsis.size());
  const bool is_valid =
      given.size() >= min_suffix_size &&
      given.find_first_not_of("0123456789abcdefghijklmnopqrstuv.") == std::string_view::npos;
  return is_valid ? std::string(given) : std::string();
}

CommandFailed ambiguous(const std::string& given, const std::vector<std::string>& candidates) {
  return CommandFailed({fmt::format("'{}' is ambiguous", given), "",
                        fmt::format("it matches {}", fmt::join(candidates, ", ")),
                        "Repeat the command with the full ID.", "VOW-4005"});
}

template <class Request, class List, class Shown>
std::string resolve_suffix(const Context& context, const std::string& given, IdUse use, wire::Kind::type kind,
                           ApiCall<Request, List> list, std::vector<Shown> List::*listed,
                           std::vector<Shown> wire::History::*finished) {
  const std::string suffix = suffix_of(given);
  const std::string what = fmt::format("cannot resolve the abbreviation '{}'", given);
  const Client client = context.client();
  std::map<std::string, std::string> matches;  // from ID to description
  const auto collect = [&](const std::vector<Shown>& items) {
    for (const Shown& item : items) {
      if (!id_of(item).ends_with(suffix)) continue;
      const std::string details = item.name.empty() ? item.state : item.name + ", " + item.state;
      matches.try_emplace(id_of(item), fmt::format("{} ({})", id_of(item), cleaned(details)));
    }
  };

  Request request;
  request.limit = search_limit;
  collect(client.call_leader(what, list, request).body.*listed);
  request.unfinished = true;
  bool is_exhaustive = false;
  for (int page = 0; page < max_pages; ++page) {
    const List response = client.call_leader(what, list, request).body;
    collect(response.*listed);
    is_exhaustive = response.leading && (response.*listed).empty();
    if (!response.leading || is_exhaustive) break;
    request.__set_after(id_of((response.*listed).back()));
  }
  try {
    wire::SearchHistory search;
    search.__set_kind(kind);
    search.limit = search_limit;
    const Past past = ask_for_past(client, what, search);
    collect(past.found.*finished);
    is_exhaustive = is_exhaustive && past.remarks.empty() && std::ssize(past.found.*finished) < search_limit;
  } catch (const CommandFailed&) {
    is_exhaustive = false;
  }

  std::vector<std::string> candidates;
  for (const auto& [id, description] : matches) candidates.push_back(description);
  if (candidates.size() > 1) throw ambiguous(given, candidates);
  if (candidates.empty()) {
    throw CommandFailed({what, "", fmt::format("no recent {} has an ID that ends with it", to_string(kind)),
                         "Use the full ID.", code_of_not_found});
  }
  if (use == IdUse::admin_action && !is_exhaustive) {
    throw CommandFailed({what, "",
                         fmt::format("it matches {}, but the search was incomplete", candidates.front()),
                         "Nothing was changed. Repeat the command with the full ID.", "VOW-4005"});
  }
  return matches.begin()->first;
}

}  // namespace

std::string resolve_xid(const Context& context, const std::string& given, IdUse use) {
  if (api::is_xid(given)) return given;
  if (suffix_of(given).empty()) {
    throw CommandFailed({fmt::format("'{}' is not a transaction ID", given), "",
                         "expected 40 characters of 0-9 and a-v, or at least the last 4",
                         "`vow tx list` shows the IDs.", "VOW-4005"});
  }
  return resolve_suffix(context, given, use, wire::Kind::transaction, calls::list_transactions,
                        &wire::Transactions::transactions, &wire::History::transactions);
}

std::string resolve_saga_id(const Context& context, const std::string& given, IdUse use) {
  if (api::is_saga(given)) return given;
  if (suffix_of(given).empty()) {
    throw CommandFailed({fmt::format("'{}' is not a saga ID", given), "",
                         "expected a full ID or at least its last 4 characters",
                         "`vow saga list` shows the IDs.", "VOW-4005"});
  }
  return resolve_suffix(context, given, use, wire::Kind::saga, calls::list_sagas, &wire::SagasShown::sagas,
                        &wire::History::sagas);
}

wire::Member resolve_member(const Client& client, const std::string& given) {
  const auto cluster =
      client.call_leader(fmt::format("cannot look up node '{}'", given), calls::show_cluster);
  wire::Member found;
  found.node = given;
  std::vector<std::string> candidates;
  for (const wire::Member& member : cluster->members) {
    if (member.node != given && (given.empty() || member.name != given)) continue;
    found = member;
    candidates.push_back(display_name(member));
  }
  if (candidates.size() > 1) throw ambiguous(given, candidates);
  if (api::is_node(found.node)) return found;
  throw CommandFailed({fmt::format("no member has the ID or name '{}'", given), "", "",
                       "`vow cluster members` lists them.", "VOW-4005"});
}

}  // namespace vow::cli
