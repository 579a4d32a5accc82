// The data of a Delivery, with its read-only queries and invariants. Only Delivery (delivery.h) modifies it.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/backoff.h"
#include "coordinator/service/delivery/pending_commands.h"
#include "coordinator/service/delivery/resources.h"
#include "coordinator/service/delivery/sessions.h"
#include "coordinator/service/delivery/timer_wheel.h"
#include "coordinator/service/types/requests.h"

namespace vow::services {

struct DeliveryOptions {
  std::uint64_t session_timeout_ms = 10'000;    // without a heartbeat
  std::uint64_t disconnect_timeout_ms = 1'000;  // after the session's connection has closed
  std::uint64_t max_poll_wait_ms = 60'000;      // upper bound on how long a poll is held
  std::uint64_t report_timeout_ms = 5'000;
  std::uint64_t registered_report_timeout_ms = 15'000;  // for a participant in registered transactions
  std::uint64_t max_queued_ms = 10'000;                 // before a queued command is reassigned
  BackoffOptions backoff;
  std::size_t max_in_flight = 10'000;  // per session
  std::size_t max_assigned = 20'000;   // per session, queued and in flight
  std::size_t max_backlog = 250'000;
  std::uint32_t max_voter_failures = 3;  // before other instances are tried
  std::size_t max_stuck = 20;            // prepared branches of a resource, before its votes are rejected
  std::uint64_t hedge_after_ms = 200;    // before an agent's command goes to another instance too
  std::size_t max_optional_sessions = 2'500;  // open sessions of any kind, before an optional one is rejected
  std::size_t max_error_size = 500;
  // Maximum number of commands and resources to process in each phase of a loop iteration.
  std::size_t work_budget = 5'000;
  Policy policy = Policy::round_robin;
  std::map<std::string, Policy> policies;  // overrides by resource
};

class DeliveryState {
 public:
  [[nodiscard]] const DeliveryOptions& options() const { return options_; }
  // Returns true if the resource's backlog is full, in which case new votes for it should be rejected.
  [[nodiscard]] bool is_overloaded(const std::string& name) const;
  // Returns true if this is a prepared `xa` branch, and the resource already has too many that cannot be finished.
  [[nodiscard]] bool is_blocked(const std::string& name, const WorkKey& key) const;
  [[nodiscard]] std::size_t undelivered() const { return table_.size(); }
  [[nodiscard]] std::size_t session_count() const { return sessions_.size(); }
  [[nodiscard]] std::size_t sessions_weight() const { return sessions_weight_; }
  [[nodiscard]] bool has_session(txn::SessionNumber session) const { return sessions_.contains(session); }

  // Returns the session's process name, or an empty string if the session does not exist.
  [[nodiscard]] std::string process_name(txn::SessionNumber number) const;

  // Returns the latest session that was opened with this OpenSessionRequest::participant_id, or 0 if it has
  // ended.
  [[nodiscard]] txn::SessionNumber find_participant(std::uint64_t participant_id) const {
    const auto it = participants_.find(participant_id);
    return it == participants_.end() ? txn::SessionNumber() : it->second;
  }

  // The sums over the sessions of one host's participants.
  struct HostUsage {
    std::size_t session_weight = 0;
    std::size_t served_names = 0;
  };
  [[nodiscard]] HostUsage host_usage(const std::string& host) const {
    const auto it = hosts_.find(host);
    return it == hosts_.end() ? HostUsage() : it->second;
  }

  struct Progress {
    CommandState state = CommandState::waiting;
    txn::Action action = txn::Action::commit;
    std::uint32_t attempts = 0;
    std::string last_error;
    std::uint64_t next_attempt_in_ms = 0;  // set while backing off
    txn::SessionNumber session;            // the holder, while queued or in flight
    bool operator==(const Progress&) const = default;
  };
  // Returns nothing if no command is pending for this branch or step.
  [[nodiscard]] std::optional<Progress> find_progress(const txn::Xid& xid, const WorkKey& key) const;
  // Returns the resource of the pending command, or null if there is none.
  [[nodiscard]] const std::string* find_resource(const txn::Xid& xid, const WorkKey& key) const;
  [[nodiscard]] std::size_t instance_count(const std::string& name) const;
  [[nodiscard]] bool has_commands(const std::string& name) const;
  // Returns the number of the instances that are agents.
  [[nodiscard]] std::size_t agent_count(const std::string& name) const;
  // Returns the number of the instances that scan for prepared `xa` branches, and can finish them.
  [[nodiscard]] std::size_t recoverer_count(const std::string& name) const;
  // Returns true if an instance of the resource can execute the command for this work.
  [[nodiscard]] bool is_served(const std::string& name, const WorkKey& key) const;
  [[nodiscard]] std::size_t resource_count() const { return resources_.size(); }
  // Return the number of resources with an instance: currently, and after adding `resources`.
  [[nodiscard]] std::size_t served_count() const { return served_count_; }
  [[nodiscard]] std::size_t served_count_with(const std::vector<ServedResource>& resources) const;
  // Maximum total number of resource names in the result of sessions(), which is sorted by session number.
  static constexpr std::size_t max_listed_resources = 50'000;
  [[nodiscard]] std::vector<SessionInfo> sessions(std::uint64_t now_ms) const;
  // Returns the first `limit` of the agents' distinct process names, in alphabetical order.
  [[nodiscard]] std::vector<std::string> agent_names(std::size_t limit) const;
  [[nodiscard]] std::vector<ResourceInfo> resources(std::uint64_t now_ms) const;  // sorted by name
  void check_invariants() const;

 protected:
  DeliveryState(const DeliveryOptions& options, std::uint64_t hash_seed)
      : options_(options), table_(hash_seed), wheel_(options.backoff.cap_ms) {}
  [[nodiscard]] bool has_capacity(const Load& load) const { return load.outstanding < options_.max_assigned; }

  const DeliveryOptions options_;
  std::uint64_t now_ms_ = 0;  // latest time passed in
  PendingCommandTable table_;
  Resources resources_;
  std::size_t served_count_ = 0;  // number of resources with an instance
  std::size_t stuck_count_ = 0;   // of all resources
  Sessions sessions_;
  std::map<std::uint64_t, txn::SessionNumber> participants_;
  std::map<std::string, HostUsage> hosts_;
  std::size_t sessions_weight_ = 0;
  TimerWheel wheel_;
  // Commands of an ended session that await reassignment.
  struct Orphans {
    StateList in_flight;
    StateList queue;
    std::optional<std::string> lost_process;  // the process name, if the session expired
  };
  std::map<txn::SessionNumber, Orphans> orphans_;
  std::deque<txn::SessionNumber> freed_;  // sessions that have regained capacity

 private:
  void check_lists() const;
  void check_instances() const;
};

}  // namespace vow::services
