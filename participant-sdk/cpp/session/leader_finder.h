// Finds the leader of one cluster, and opens a session with it.
//
// An address does not identify a cluster. Suppose that the endpoints come to name another cluster, or that a node
// from before a restore starts again. Its leader knows none of this process's transactions, so it would have
// their prepared branches rolled back, although they may have been committed.
//
// The first session therefore pins the cluster's ID. A later session is used only if it has that ID, and if no
// earlier leader has reported its incarnation as superseded by a restore.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "participant-sdk/cpp/session/connection.h"
#include "participant-sdk/cpp/session/connection_errors.h"
#include "participant-sdk/cpp/session/current_connection.h"
#include "participant-sdk/cpp/support/runtime.h"

namespace vow::sdk {

struct ClusterOptions {
  std::string name{};  // empty unless the endpoints name their clusters
  std::vector<std::string> endpoints{};
  std::uint32_t cluster_id = 0;  // 0 pins the cluster of the first session
  SessionKind kind = SessionKind::service;
  // If set, called before a cluster is pinned. Returns the error that rejects the cluster, or an empty string.
  std::function<std::string(std::uint32_t cluster_id, std::uint32_t home_id)> admit{};
};

// What the end of a session has shown about the members. Either address may be empty.
struct LeaderHints {
  std::string presumed_leader{};  // tried first
  std::string unresponsive{};     // tried last, because its timeout could cost a lease
};

// Only the session thread may call the methods that are not const.
class LeaderFinder {
 public:
  // Called for each attempt, because the process may begin to serve something during the search.
  using Announce = std::function<Announcement()>;

  LeaderFinder(Runtime& runtime, ClusterOptions cluster, net::EventLoop& io_loop, CurrentConnection& current,
               ConnectionErrors& errors);

  // Returns a connection with an open session, or null on shutdown.
  [[nodiscard]] std::shared_ptr<Connection> find(LeaderHints hints, const Announce& announce);
  // Notes the last epoch of the session that has ended. The next session's request names it.
  void remember_epoch(std::int32_t epoch) { known_epoch_->epoch = epoch; }

  [[nodiscard]] const ClusterOptions& cluster() const { return cluster_; }
  // Returns 0 until the cluster is pinned.
  [[nodiscard]] std::uint32_t cluster_id() const { return cluster_id_; }
  // Returns whether ClusterOptions::admit has rejected the cluster that responded last.
  [[nodiscard]] bool is_rejected() const { return is_rejected_; }

 private:
  // The result of asking one member for a session.
  struct Attempt {
    std::shared_ptr<Connection> connection{};  // null if it has failed
    std::string redirect{};                    // the member to try next, if any
    bool is_redirect_confirmed = false;        // That member has just responded as the leader.
  };

  // Tries each member once, and follows redirects. Returns null if none has opened a session.
  [[nodiscard]] std::shared_ptr<Connection> try_members(const LeaderHints& hints, std::uint32_t round,
                                                        const Announce& announce);
  [[nodiscard]] Attempt open_session(const std::string& address, std::uint32_t round,
                                     const Announce& announce);
  [[nodiscard]] std::shared_ptr<Connection> connect(const std::string& address, std::uint32_t round);
  [[nodiscard]] wire::OpenSessionRequest open_request(const Announcement& announcement) const;
  // Initializes the connection and this object from a valid response, which arrived at `now`.
  void adopt_session(Connection& connection, Instant now);
  // Pins the cluster of the first session. Closes a session with another or a rejected cluster, and returns
  // false.
  [[nodiscard]] bool check_cluster(Connection& connection);
  void reload_certificates();
  void back_off(std::uint32_t round);

  Runtime& runtime_;
  const ClusterOptions cluster_;
  net::EventLoop& io_loop_;
  CurrentConnection& current_;
  ConnectionErrors& errors_;
  Random random_;

  std::atomic<std::uint32_t> cluster_id_;
  std::atomic<bool> is_rejected_{false};
  std::optional<wire::KnownEpoch> known_epoch_;
  std::set<std::int32_t> superseded_;  // incarnations that a restore has replaced
};

}  // namespace vow::sdk
