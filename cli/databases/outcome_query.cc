#include "cli/databases/outcome_query.h"

#include <algorithm>
#include <span>
#include <thread>

#include <fmt/format.h>

#include "cli/client/addresses.h"
#include "cli/errors/catalog.h"
#include "cli/format/table.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"
#include "common/types/verdict.h"

namespace vow::cli {
namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;

constexpr milliseconds call_timeout{5'000};
constexpr milliseconds retry_interval{100};
constexpr std::size_t max_batch_size = 1'000;  // per call

CommandFailed access_denied(const Endpoint& node, const std::string& cause, std::string code) {
  return CommandFailed({"cannot query transaction outcomes", to_string(node), sanitize(cause),
                        "Use credentials with any role, such as viewer. The grant needs no names.",
                        std::move(code)});
}

// Returns the client address that the leader advertises, unless it is unknown or is the contacted endpoint.
std::optional<Endpoint> advertised_leader(const wire::ClusterInfo& cluster, const Endpoint& contacted) {
  const auto leader = std::ranges::find(cluster.members, cluster.leader, &wire::MemberInfo::node);
  if (leader == cluster.members.end()) return std::nullopt;

  const auto address = parse_advertised(leader->client, contacted.host);
  if (!address || to_string(*address) == to_string(contacted)) return std::nullopt;
  return *address;
}

}  // namespace

Outcome to_outcome(const wire::TransactionResponse& response) {
  switch (response.verdict) {
    case wire::Verdict::committed:
      return Outcome::committed;
    case wire::Verdict::rolled_back:
    case wire::Verdict::nothing_to_commit:
      return Outcome::rolled_back;
    case wire::Verdict::open:
    case wire::Verdict::pending:
    case wire::Verdict::accepted:
      return Outcome::open;
    case wire::Verdict::wrong_cluster:
      return Outcome::wrong_cluster;
    case wire::Verdict::forgotten:
      if (response.reason == wire::Reason::history_lost) return Outcome::history_lost;
      return response.reason == wire::Reason::decision_compacted ? Outcome::transaction_committed
                                                                 : Outcome::unknown;
    default:
      return Outcome::undetermined;
  }
}

const char* name(Outcome outcome) {
  switch (outcome) {
    case Outcome::committed:
      return "committed";
    case Outcome::rolled_back:
      return "rolled back";
    case Outcome::open:
      return "open";
    case Outcome::wrong_cluster:
      return "owned by another cluster";
    case Outcome::transaction_committed:
      return "committed (compacted)";
    case Outcome::history_lost:
    case Outcome::unknown:
    case Outcome::undetermined:
      break;
  }
  return "unknown";
}

OutcomeQuerier::OutcomeQuerier(std::vector<Endpoint> endpoints, rpc::Credentials credentials,
                               milliseconds timeout)
    : endpoints_(std::move(endpoints)), credentials_(std::move(credentials)), timeout_(timeout) {
  find_leader(Clock::now() + timeout_);
}

std::optional<wire::ClusterInfo> OutcomeQuerier::show_cluster(const Endpoint& endpoint) {
  net::EventLoop loop;
  rpc::Channel channel(loop, credentials_.channel_to(endpoint));
  const auto cluster = rpc::Client(channel).show_cluster({}, call_timeout);
  if (cluster) return *cluster;

  last_error_ = fmt::format("{}: {}", to_string(endpoint), sanitize(cluster.error().message()));
  const wire::Error* const rejection = cluster.error().server_error();
  if (rejection == nullptr) return std::nullopt;
  if (rejection->code == wire::ErrorCode::unauthenticated || rejection->code == wire::ErrorCode::forbidden) {
    throw access_denied(endpoint, rejection->message,
                        std::string(find_explanation(to_string(rejection->code))->code));
  }
  return std::nullopt;
}

bool OutcomeQuerier::find_leader_through(const Endpoint& endpoint) {
  const auto cluster = show_cluster(endpoint);
  if (!cluster) return false;
  if (!cluster->is_leader) last_error_ = fmt::format("{}: this node is not the leader", to_string(endpoint));

  // Prefer the leader's own address even if the leader has responded. The endpoint may be a load balancer, which
  // passes the next connection to a follower. A forwarded port, however, may be the only way to the leader.
  const std::optional<Endpoint> advertised = advertised_leader(*cluster, endpoint);
  const auto other = advertised ? show_cluster(*advertised) : std::nullopt;
  if (advertised && other && other->is_leader && other->cluster_id == cluster->cluster_id) {
    leader_ = *advertised;
  } else if (cluster->is_leader) {
    leader_ = endpoint;
  } else {
    return false;
  }

  cluster_id_ = static_cast<std::uint32_t>(cluster->cluster_id);
  return true;
}

void OutcomeQuerier::find_leader(Clock::time_point deadline) {
  while (true) {
    for (const Endpoint& endpoint : endpoints_) {
      if (find_leader_through(endpoint)) return;
    }
    if (Clock::now() >= deadline) break;
    std::this_thread::sleep_for(retry_interval);
  }
  throw unavailable_error();
}

CommandFailed OutcomeQuerier::unavailable_error() const {
  return CommandFailed({"cannot query transaction outcomes", to_string(endpoints_), last_error_,
                        "Check --endpoints or VOW_ENDPOINTS, and that the cluster has a leader.",
                        codes::no_node_reachable});
}

std::vector<Outcome> OutcomeQuerier::outcomes(const std::vector<preparation>& preparations) {
  std::vector<Outcome> results;
  for (std::size_t from = 0; from < preparations.size(); from += max_batch_size) {
    const std::size_t count = std::min(preparations.size() - from, max_batch_size);
    const auto batch = std::span(preparations).subspan(from, count);
    for (const Outcome item : query_batch({batch.begin(), batch.end()})) results.push_back(item);
  }
  return results;
}

std::vector<Outcome> OutcomeQuerier::query_batch(const std::vector<preparation>& batch) {
  std::vector<wire::OutcomeRequest> requests;
  for (const preparation& id : batch) {
    wire::OutcomeRequest& request = requests.emplace_back();
    request.xid = id.xid;
    if (id.nonce == 0) continue;
    request.__set_branch(id.branch);
    request.__set_nonce(static_cast<std::int64_t>(id.nonce));
  }

  const auto deadline = Clock::now() + timeout_;
  net::EventLoop loop;
  while (true) {
    rpc::Channel channel(loop, credentials_.channel_to(leader_));
    const auto responses = rpc::Client(channel).outcomes(requests, call_timeout);
    if (responses && !responses->empty() && responses->front().verdict == wire::Verdict::denied) {
      throw access_denied(leader_, responses->front().message, error_code(txn::Verdict::denied));
    }

    // Accept the responses if the leader gave all of them. After the deadline, accept those of a former
    // leader too; its `not_leader` verdicts count as undetermined.
    const bool timed_out = Clock::now() >= deadline;
    const bool is_complete = responses && responses->size() == batch.size();
    const bool is_from_leader = is_complete && std::ranges::count(*responses, wire::Verdict::not_leader,
                                                                  &wire::TransactionResponse::verdict) == 0;
    if (is_from_leader || (is_complete && timed_out)) {
      std::vector<Outcome> results;
      for (const wire::TransactionResponse& item : *responses) results.push_back(to_outcome(item));
      return results;
    }

    if (!responses) {
      last_error_ = fmt::format("{}: {}", to_string(leader_), sanitize(responses.error().message()));
    }
    if (timed_out) throw unavailable_error();
    std::this_thread::sleep_for(retry_interval);
    find_leader(deadline);
  }
}

}  // namespace vow::cli
