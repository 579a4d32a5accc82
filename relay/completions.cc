#include "relay/completions.h"

#include <map>
#include <string>

#include <fmt/format.h>

#include "common/types/outbox_error.h"

namespace vow::sdk {
namespace {

using RowsByXid = std::map<std::string, std::vector<BatchRow*>>;

// The rows are retried soon, and those of other clusters should not wait for an election.
constexpr std::chrono::milliseconds completion_retry_time{20};

Result<std::vector<wire::Completion::type>, std::string> query_completions(ClientCore& core,
                                                                           CoordinatorSession* session,
                                                                           const RowsByXid& rows,
                                                                           const std::stop_token& stop) {
  if (session == nullptr) return Failure{std::string("it has not been reached yet")};
  if (!session->is_connected()) return Failure{session->last_error()};

  wire::CompletionRequest request;
  for (const auto& entry : rows) request.xids.push_back(entry.first);

  const auto call = [&](rpc::Client rpc_client, auto done) {
    rpc_client.completions(request, core.options().call_timeout, std::move(done));
  };
  const Instant until = core.clock().now() + completion_retry_time;
  const auto response = session->request_idempotent<wire::CompletionResponse>(call, until, stop);
  if (!response) return Failure{response.error().message()};
  if (response->results.size() != rows.size()) return Failure{std::string("the response is incomplete")};
  return response->results;
}

void set_row_states(const std::vector<BatchRow*>& rows, RowState state, const std::string& reason) {
  for (BatchRow* item : rows) {
    item->state = state;
    item->reason = reason;
  }
}

void check_cluster_completions(ClientCore& core, CoordinatorSession* session, const RowsByXid& rows,
                               const std::stop_token& stop) {
  const auto results = query_completions(core, session, rows, stop);

  std::size_t index = 0;
  for (const auto& [xid, items] : rows) {
    const auto result = results ? (*results)[index++] : wire::Completion::incomplete;
    if (result == wire::Completion::complete) continue;

    if (result == wire::Completion::other_cluster) {
      set_row_states(
          items, RowState::rejected,
          fmt::format("transaction {} belongs to a cluster that is not among the relay's endpoints; "
                      "add that cluster, or restore it if it is lost; set the message's xid to null only if "
                      "no database has a prepared branch of that transaction",
                      xid));
    } else {
      const std::string detail =
          results ? "see `vow tx show " + xid + "`" : "its cluster is unavailable: " + results.error();
      set_row_states(items, RowState::waiting,
                     fmt::format("{}{} to commit; {}", outbox_error::awaits_branches, xid, detail));
    }
  }
}

}  // namespace

void check_completions(ClientCore& core, const std::vector<BatchRow*>& rows, const std::stop_token& stop) {
  std::map<CoordinatorSession*, RowsByXid> by_cluster;
  for (BatchRow* item : rows) {
    const std::string& xid = item->row.xid;
    if (!xid.empty()) by_cluster[core.clusters().of(xid)][xid].push_back(item);
  }

  for (const auto& [session, of_cluster] : by_cluster)
    check_cluster_completions(core, session, of_cluster, stop);
}

}  // namespace vow::sdk
