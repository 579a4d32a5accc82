#include "participant-sdk/cpp/session/clusters.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/checksum.h"
#include "common/base/endpoint.h"
#include "common/types/generated_key.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {
namespace {

// The time that a caller waits for one cluster before it checks the others again.
constexpr std::chrono::milliseconds selection_interval{10};

std::vector<ClusterOptions> parse_clusters(const std::vector<std::string>& endpoints) {
  const auto names_cluster = [](const std::string& item) { return item.find('=') != item.npos; };
  if (std::ranges::none_of(endpoints, names_cluster)) {
    for (const std::string& address : endpoints) {
      if (!parse_endpoint(address)) {
        throw bad_options(fmt::format("invalid coordinator endpoint '{}'", address), "use host:port");
      }
    }
    return {{.endpoints = endpoints}};
  }

  const auto groups = split_clusters(fmt::to_string(fmt::join(endpoints, ";")));
  if (!groups) throw bad_options(groups.error().message, groups.error().remedy);

  std::vector<ClusterOptions> clusters;
  for (const ClusterEndpoints& group : *groups) {
    const auto addresses = parse_client_addresses(group.addresses);
    if (!addresses) throw bad_options(addresses.error().message, addresses.error().remedy);
    clusters.push_back({.name = group.name, .endpoints = *addresses});
  }
  return clusters;
}

}  // namespace

Target Target::of(std::string_view xid) {
  const auto parsed = txn::parse_xid(xid.substr(0, txn::Xid::text_size));
  return {.cluster_id = parsed ? parsed->cluster_id : 0};
}

Target Target::of_key(std::string_view key) {
  const std::optional<std::uint32_t> cluster_id = cluster_of_key(key);
  return {.cluster_id = cluster_id, .home = !cluster_id};
}

Clusters::Clusters(Runtime& runtime, SessionKind kind, const OnCommands& on_commands) : runtime_(runtime) {
  std::vector<ClusterOptions> clusters = parse_clusters(runtime.options().endpoints);
  // A home taken from the first response could differ between clients, and both homes would grant the same
  // lock.
  if (clusters.size() > 1 && home_id_ == 0) {
    throw bad_options(
        "the endpoints list several clusters, but the id of their home cluster is not set",
        "set VOW_CLUSTER_ID beside VOW_ENDPOINTS, or client_options::cluster_id, to the id that "
        "`vow cluster status` shows for the home");
  }

  for (ClusterOptions& cluster : clusters) {
    cluster.kind = kind;
    if (clusters.size() == 1) {
      cluster.cluster_id = runtime.options().cluster_id;
    } else {
      cluster.admit = std::bind_front(&Clusters::admit, this, cluster.name);
    }
    sessions_.emplace_back(runtime, std::move(cluster), on_commands);
  }
}

void Clusters::stop() {
  stopping_ = true;
  for (CoordinatorSession& session : sessions_) session.stop();
}

std::string Clusters::admit(const std::string& name, std::uint32_t cluster_id, std::uint32_t home_id) {
  const std::lock_guard lock(mutex_);
  if (const auto other = names_.find(cluster_id); other != names_.end()) {
    return fmt::format("the clusters '{}' and '{}' have the same id {}; list each cluster once",
                       other->second, name, cluster_id);
  }
  if (home_id != home_id_) {
    return fmt::format("the cluster '{}' has the home {}, but this client uses the home {}", name, home_id,
                       home_id_);
  }

  names_[cluster_id] = name;
  return {};
}

CoordinatorSession* Clusters::select(const Target& target, std::uint64_t turn) {
  if (!has_several()) return &sessions_.front();
  if (!target.cluster_id && !target.home) return place(target.routing_key, turn);

  // Read first: a cluster that is identified during the search must not be taken for a foreign one. The home
  // may still appear behind a rejected entry, and the lease cannot move there from another cluster.
  const bool is_complete = std::ranges::all_of(sessions_, [&](const CoordinatorSession& session) {
    return session.cluster_id() != 0 || (target.cluster_id && session.is_rejected());
  });
  if (CoordinatorSession* const owner = find(target.cluster_id.value_or(home_id_))) return owner;
  if (!is_complete && target.cluster_id != 0u) return nullptr;  // No cluster has the id 0.

  // The target is not configured. Another cluster rejects or reports the request.
  if (CoordinatorSession* const home = find(home_id_)) return home;
  const auto identified = std::ranges::find_if(sessions_, &CoordinatorSession::cluster_id);
  return identified == sessions_.end() ? nullptr : &*identified;
}

CoordinatorSession* Clusters::find(std::uint32_t cluster_id) {
  const auto found = std::ranges::find(sessions_, cluster_id, &CoordinatorSession::cluster_id);
  return cluster_id == 0 || found == sessions_.end() ? nullptr : &*found;
}

CoordinatorSession* Clusters::place(std::string_view routing_key, std::uint64_t turn) {
  std::vector<CoordinatorSession*> eligible;
  CoordinatorSession* overloaded = nullptr;
  for (CoordinatorSession& session : sessions_) {
    if (!session.is_connected() || session.is_drained()) continue;
    if (session.is_overloaded()) {
      overloaded = &session;
    } else {
      eligible.push_back(&session);
    }
  }

  if (eligible.empty()) {
    // Any other drained cluster may be unknown to some services, or about to be removed.
    CoordinatorSession* const fallback = home();
    return fallback != nullptr && fallback->is_connected() ? fallback : overloaded;
  }

  if (routing_key.empty()) return eligible[turn % eligible.size()];
  // Rendezvous hashing: a key moves only if its own cluster becomes ineligible, or a new one outranks it.
  return std::ranges::max(eligible, {}, [&](const CoordinatorSession* session) {
    return checksum(routing_key, session->cluster_id());
  });
}

std::shared_ptr<Connection> Clusters::deadlock_connection() {
  CoordinatorSession* chosen = home();
  if (chosen != nullptr && chosen->is_connected()) return chosen->connection(clock_.now(), {});

  chosen = nullptr;
  for (CoordinatorSession& session : sessions_) {
    if (!session.is_connected()) continue;
    if (chosen == nullptr || session.cluster_id() < chosen->cluster_id()) chosen = &session;
  }
  return chosen == nullptr ? nullptr : chosen->connection(clock_.now(), {});
}

// Waits on the sessions in turn, because a waiting caller makes a session search for its leader more often.
CoordinatorSession* Clusters::await_selection(const Target& target, std::uint64_t turn, Instant until,
                                              const std::stop_token& stop, OnOutage on_outage) {
  for (std::size_t next = 0; !stopping_; ++next) {
    if (CoordinatorSession* const session = select(target, turn)) return session;
    if (stop.stop_requested() || clock_.now() >= until) break;
    if (on_outage == OnOutage::fail && clock_.now() >= outage_deadline()) break;

    const Instant end = std::min<Instant>(until, clock_.now() + selection_interval);
    const bool is_connected = sessions_[next % sessions_.size()].connection(end, stop) != nullptr;
    if (is_connected) runtime_.sleep_for(end - clock_.now(), stop);
  }
  return nullptr;
}

CoordinatorSession* Clusters::resolve(const Target& target, Instant until, const std::stop_token& stop,
                                      OnOutage on_outage) {
  if (!has_several()) return &sessions_.front();
  const bool takes_turn = !target.cluster_id && !target.home && target.routing_key.empty();
  const std::uint64_t turn = takes_turn ? next_turn_++ : 0;
  return await_selection(target, turn, until, stop, on_outage);
}

Clusters::Route Clusters::connect(const Target& target, Instant until, const std::stop_token& stop) {
  const bool is_fixed = !has_several() || target.cluster_id || target.home;
  while (CoordinatorSession* const session = resolve(target, until, stop, OnOutage::fail)) {
    auto connection = session->connection(is_fixed ? until : clock_.now(), stop, OnOutage::fail);
    if (connection || is_fixed) return {session, std::move(connection)};
  }
  return {};
}

Instant Clusters::outage_deadline() const {
  Instant latest;
  for (const CoordinatorSession& session : sessions_) latest = std::max(latest, session.outage_deadline());
  return latest;
}

bool Clusters::await_connection(const Target& target, const std::stop_token& stop) {
  CoordinatorSession* session = select(target, 0);
  if (session == nullptr) {
    Instant until;
    for (const CoordinatorSession& item : sessions_) until = std::max(until, item.election_deadline());
    session = await_selection(target, 0, until, stop, OnOutage::fail);
  }
  return session != nullptr && session->await_connection(stop);
}

std::string Clusters::last_error(const Target& target) {
  if (const CoordinatorSession* const session = select(target, 0)) return session->last_error();

  std::vector<std::string> errors;
  if (target.cluster_id || target.home) {
    errors.push_back(
        fmt::format("no cluster that has responded has the id {}", target.cluster_id.value_or(home_id_)));
  }
  for (const CoordinatorSession& session : sessions_) {
    if (!session.is_connected()) errors.push_back(session.name() + ": " + session.last_error());
  }
  return fmt::to_string(fmt::join(errors, "; "));
}

void Clusters::throw_if_denied(const Target& target, const std::string& name) {
  if (const CoordinatorSession* const session = select(target, 0)) {
    session->throw_if_denied(name);
    return;
  }
  for (const CoordinatorSession& session : sessions_) session.throw_if_denied(name);
}

}  // namespace vow::sdk
