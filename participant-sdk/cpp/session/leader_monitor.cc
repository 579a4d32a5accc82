#include "participant-sdk/cpp/session/leader_monitor.h"

#include <algorithm>
#include <utility>

#include "common/base/endpoint.h"
#include "common/net/socket.h"

namespace vow::sdk {
namespace {

// An idle process holds no rows, and a cluster may have thousands of them.
struct MonitorIntervals {
  std::uint64_t heartbeat_ms;
  std::uint64_t search_ms;
};
constexpr MonitorIntervals active_intervals{.heartbeat_ms = 250, .search_ms = 100};
constexpr MonitorIntervals idle_intervals{.heartbeat_ms = 1'000, .search_ms = 500};
// Most attempts to open a session end sooner, and need no heartbeat.
constexpr std::uint64_t first_heartbeat_ms = 100;
constexpr std::uint64_t heartbeat_late_ms = 200;
// These searches cover several elections. Later ones are less frequent.
constexpr std::uint32_t max_fast_searches = 30;
constexpr std::uint64_t slow_search_ms = 1'000;
constexpr rpc::CallTimeout heartbeat_call_timeout{10'000};
constexpr rpc::CallTimeout member_query_timeout{1'000};

// A host name may resolve to several members.
bool is_single_node(const std::string& address) {
  const auto endpoint = parse_endpoint(address);
  return endpoint && net::is_ip_address(endpoint->host);
}

}  // namespace

LeaderMonitor::LeaderMonitor(net::EventLoop& loop, rpc::Channel& channel, Options options)
    : loop_(loop), channel_(channel), options_(std::move(options)), cluster_id_(options_.cluster_id) {
  if (is_single_node(options_.address)) std::erase(options_.endpoints, options_.address);
  if (options_.endpoints.empty()) return;
  loop_.run_and_wait([this] {
    timer_ = net::Event(loop_, [this] { on_timer(); });
    timer_.enable_after(first_heartbeat_ms);
  });
}

LeaderMonitor::~LeaderMonitor() {
  loop_.run_and_wait([this] {
    close_channel();
    members_.clear();
  });
}

void LeaderMonitor::set_session(std::uint32_t cluster_id, std::int64_t term) {
  cluster_id_ = cluster_id;
  term_ = term;
}

std::string LeaderMonitor::successor() const {
  const std::lock_guard lock(mutex_);
  return successor_;
}

bool LeaderMonitor::has_new_calls() const { return channel_.stats().calls > calls_; }

void LeaderMonitor::on_timer() {
  if (awaits_heartbeat_ || state_ == State::searching) {
    search();
  } else {
    timer_.enable_after(heartbeat_late_ms);
  }
  if (!awaits_heartbeat_) send_heartbeat();
}

void LeaderMonitor::send_heartbeat() {
  is_active_ = has_new_calls();
  calls_ = channel_.stats().calls + 1;
  awaits_heartbeat_ = true;

  const auto on_response = [this](const rpc::CallResult<wire::Empty>& response) {
    awaits_heartbeat_ = false;
    if (state_ == State::replaced) return;
    if (!response.ok()) {
      state_ = State::searching;
      return;
    }

    state_ = State::healthy;
    searches_ = 0;
    members_.clear();
    timer_.enable_after((is_active_ ? active_intervals : idle_intervals).heartbeat_ms);
  };
  rpc::Client(channel_).ping({}, heartbeat_call_timeout, on_response);
}

void LeaderMonitor::search() {
  state_ = State::searching;
  if (members_.empty()) {
    for (const std::string& address : options_.endpoints) members_.push_back({.address = address});
  }
  for (Member& member : members_) query(member);

  const MonitorIntervals& intervals = is_active_ || has_new_calls() ? active_intervals : idle_intervals;
  ++searches_;
  timer_.enable_after(searches_ < max_fast_searches ? intervals.search_ms : slow_search_ms);
}

void LeaderMonitor::query(Member& member) {
  if (member.is_querying) return;
  member.is_querying = true;

  // A new channel tries the next address of a host name.
  if (!member.has_responded) {
    ++member.attempts;
    member.channel =
        std::make_unique<rpc::Channel>(loop_, options_.channel_to(member.address, member.attempts));
  }

  const auto on_response = [this, &member](const rpc::CallResult<wire::ClusterInfo>& info) {
    member.is_querying = false;
    member.has_responded = info.ok();
    if (info.ok() && state_ == State::searching) on_cluster_info(member, *info);
  };
  rpc::Client(*member.channel).show_cluster({}, member_query_timeout, on_response);
}

// Only the new leader's own response counts, because it shows that the leader is ready and that this process
// reaches it.
void LeaderMonitor::on_cluster_info(const Member& member, const wire::ClusterInfo& info) {
  if (info.term <= term_) return;
  if (cluster_id_ != 0 && static_cast<std::uint32_t>(info.cluster_id) != cluster_id_) return;

  const auto leader = std::ranges::find(info.members, info.leader, &wire::MemberInfo::node);
  const std::string advertised = leader == info.members.end() ? "" : leader->client;
  if (info.is_leader) {
    // A host name that also resolves to the silent node could lead to that node again.
    const bool is_ambiguous = member.address == options_.address && !advertised.empty();
    {
      const std::lock_guard lock(mutex_);
      successor_ = is_ambiguous ? advertised : member.address;
    }
    close_channel();
    return;
  }

  // A follower may name a leader that is not among the configured endpoints.
  if (advertised.empty() || advertised == options_.address) return;
  if (std::ranges::find(members_, advertised, &Member::address) != members_.end()) return;
  members_.push_back({.address = advertised});
  query(members_.back());
}

// Calls that may have left this process fail as `no_response`, so their outcome stays unknown until a leader
// reports it.
void LeaderMonitor::close_channel() {
  state_ = State::replaced;
  timer_ = {};
  channel_.close();
}

}  // namespace vow::sdk
