// The sessions with all configured clusters, and the choice among them (docs/operate/scaling-out.md).
//
// A cluster is *identified* once its first session has revealed its id. Until all clusters are identified or
// rejected, an xid with an unknown id may belong to one of them, and is never treated as foreign. With one
// cluster, every choice yields it.
#pragma once

#include <deque>
#include <map>
#include <string_view>

#include "participant-sdk/cpp/session/coordinator_session.h"

namespace vow::sdk {

// The cluster that a request needs. By default, any eligible one.
struct Target {
  // Returns the cluster of an xid, or of a saga's id, which begins with one.
  [[nodiscard]] static Target of(std::string_view xid);
  // Returns the cluster of an idempotency key: the one that a generated key names, or else the home.
  [[nodiscard]] static Target of_key(std::string_view key);

  std::optional<std::uint32_t> cluster_id{};
  bool home = false;
  std::string_view routing_key{};
};

// Thread-safe.
class Clusters {
 public:
  // Called on the thread of `session`; see CoordinatorSession::OnCommands.
  using OnCommands = std::function<bool(CoordinatorSession& session, std::vector<wire::Command> commands)>;
  // Throws misuse if client_options::endpoints is invalid, or lists several clusters without the home's id.
  Clusters(Runtime& runtime, SessionKind kind, const OnCommands& on_commands);

  [[nodiscard]] std::deque<CoordinatorSession>& sessions() { return sessions_; }
  [[nodiscard]] bool has_several() const { return sessions_.size() > 1; }
  // Stops all sessions; see CoordinatorSession::stop().
  void stop();
  [[nodiscard]] bool is_stopping() const { return stopping_; }

  // Returns the session of the xid's cluster, or null while that may be an unidentified one. An xid of no
  // configured cluster yields the home, or else another identified cluster, which rejects or reports it.
  [[nodiscard]] CoordinatorSession* of(std::string_view xid) {
    return has_several() ? select(Target::of(xid), 0) : &sessions_.front();
  }
  // Returns null until the home is identified. If the home is not configured, returns the first cluster,
  // which rejects locks and keys with an error that names the home.
  [[nodiscard]] CoordinatorSession* home() { return select({.home = true}, 0); }
  // Queues the report for the cluster of its xid.
  void report(wire::Report report, bool is_urgent = false) {
    if (CoordinatorSession* const session = of(report.xid)) session->report(std::move(report), is_urgent);
  }
  // Returns the connection for deadlock reports: that of the home, or else of the cluster with the lowest id,
  // or null.
  [[nodiscard]] std::shared_ptr<Connection> deadlock_connection();

  // Returns the target's session, which may have no connection. Waits until the target is identified or, if
  // any cluster will do, until one is usable. Returns null on timeout, `stop` or shutdown.
  [[nodiscard]] CoordinatorSession* resolve(const Target& target, Instant until, const std::stop_token& stop,
                                            OnOutage on_outage = OnOutage::wait);
  struct Route {
    CoordinatorSession* session = nullptr;
    std::shared_ptr<Connection> connection{};  // null on timeout, outage, `stop` or shutdown
  };
  // Same as resolve() with OnOutage::fail, but also waits for a connection.
  [[nodiscard]] Route connect(const Target& target, Instant until, const std::stop_token& stop);
  // Returns the latest outage deadline of all clusters. Until then, a target without a session may still get one.
  [[nodiscard]] Instant outage_deadline() const;

  // Same as the functions of CoordinatorSession, for all clusters that may be the target.
  [[nodiscard]] bool await_connection(const Target& target, const std::stop_token& stop);
  [[nodiscard]] std::string last_error(const Target& target);
  void throw_if_denied(const Target& target, const std::string& name);

 private:
  // Implements ClusterOptions::admit.
  [[nodiscard]] std::string admit(const std::string& name, std::uint32_t cluster_id, std::uint32_t home_id);
  // Returns null if the caller has to wait. `turn` is the position in the round robin.
  [[nodiscard]] CoordinatorSession* select(const Target& target, std::uint64_t turn);
  [[nodiscard]] CoordinatorSession* find(std::uint32_t cluster_id);
  [[nodiscard]] CoordinatorSession* place(std::string_view routing_key, std::uint64_t turn);
  [[nodiscard]] CoordinatorSession* await_selection(const Target& target, std::uint64_t turn, Instant until,
                                                    const std::stop_token& stop, OnOutage on_outage);

  Runtime& runtime_;
  const Clock& clock_ = runtime_.clock();
  std::atomic<bool> stopping_{false};
  // Starts anywhere, so that short-lived processes do not all use the first cluster.
  std::atomic<std::uint64_t> next_turn_{runtime_.random_below(UINT32_MAX)};
  const std::uint32_t home_id_ = runtime_.options().cluster_id;  // with several clusters

  std::mutex mutex_;
  std::map<std::uint32_t, std::string> names_;  // by cluster ID, once known; guarded by mutex_

  std::deque<CoordinatorSession> sessions_;  // Last, because their threads call admit().
};

}  // namespace vow::sdk
