// Queries the on-disk history of all members and merges the results.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "cli/client/context.h"
#include "thrift/gen/client/client_types.h"

namespace vow::cli {

struct HistoryResult {
  wire::SearchHistoryResponse entries;  // with the gaps that no member covers
  // Descriptions of possible gaps in the results.
  std::vector<std::string> warnings;
};

// Searches the history of every member. Throws CommandFailed if no node responds.
[[nodiscard]] HistoryResult query_history(const Client& client, const std::string& error_prefix,
                                          const wire::SearchHistoryRequest& query);

// Fills in the names and labels of committed transactions, which the leader does not keep, from one node's
// history. Best effort.
void add_names(const Client& client, const Endpoint& node, std::span<wire::TransactionInfo> transactions);

// Merges the leader's view of a transaction or saga with its history. Throws CommandFailed if neither knows
// it.
[[nodiscard]] Reply<wire::TransactionInfo> find_transaction(const Context& context, const std::string& xid);
[[nodiscard]] Reply<wire::SagaInfo> find_saga(const Context& context, const std::string& id);

}  // namespace vow::cli
