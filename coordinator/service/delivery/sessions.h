// The sessions of Delivery and their timers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <queue>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "coordinator/service/delivery/intrusive_list.h"
#include "coordinator/service/delivery/load_balancer.h"
#include "coordinator/service/delivery/resources.h"

namespace vow::services {

// Caller-assigned ID of a poll.
using PollToken = vow::Number<struct PollTokenKind>;

struct PendingPoll {
  PollToken token;
  std::uint32_t max_commands = 0;
  std::uint64_t deadline_ms = 0;
};

struct InstanceRef {
  Resources::Number resource = 0;
  std::uint32_t index = 0;  // index in Resource::instances
};

// Returns how much a session counts against `sessions.max_sessions`. Its memory grows with the resources that
// it serves.
[[nodiscard]] constexpr std::size_t session_weight(std::size_t resources) { return 1 + resources / 100; }

struct Session {
  static constexpr std::uint64_t never = std::numeric_limits<std::uint64_t>::max();

  txn::SessionNumber number;
  std::string process;
  bool is_agent = false;
  bool is_stateless = false;
  std::uint64_t participant_id = 0;
  std::optional<std::string> host;  // set for a participant in registered transactions
  std::uint64_t report_timeout_ms = 0;
  std::vector<InstanceRef> resources;  // sorted by resource
  Load load;
  StateList queue;
  StateList in_flight;  // in dispatch order
  std::optional<PendingPoll> poll;
  std::uint64_t last_heartbeat_ms = 0;
  std::uint64_t assigned_at_ms = 0;  // of its latest command
  std::uint64_t hedged_at_ms = 0;    // of the latest search for its slow commands
  std::uint64_t connection_id = 0;   // the connection of the last poll
  bool is_disconnected = false;      // that connection has closed
  std::uint64_t timer_ms = never;
  bool is_ready = false;  // is in Delivery::ready_
  bool is_freed = false;  // is in DeliveryState::freed_

  [[nodiscard]] bool can_execute(const WorkKey& key) const {
    return key.is_prepared_xa() ? !is_stateless : !is_agent;
  }
  // Returns null if the session does not serve the resource.
  [[nodiscard]] const InstanceRef* find_instance(Resources::Number resource) const {
    const auto it =
        std::lower_bound(resources.begin(), resources.end(), resource,
                         [](const InstanceRef& ref, Resources::Number key) { return ref.resource < key; });
    return it == resources.end() || it->resource != resource ? nullptr : &*it;
  }
};

class Sessions {
 public:
  Session& add(txn::SessionNumber number) {
    const auto [it, is_new] = sessions_.try_emplace(number);
    VOW_CHECK(is_new, "session {} is open already", number.value());
    it->second.number = number;
    return it->second;
  }
  // Returns null if the session does not exist.
  [[nodiscard]] Session* find(txn::SessionNumber number) {
    const auto it = sessions_.find(number);
    return it == sessions_.end() ? nullptr : &it->second;
  }
  [[nodiscard]] const Session* find(txn::SessionNumber number) const {
    const auto it = sessions_.find(number);
    return it == sessions_.end() ? nullptr : &it->second;
  }
  [[nodiscard]] bool contains(txn::SessionNumber number) const { return sessions_.contains(number); }
  void erase(txn::SessionNumber number) { sessions_.erase(number); }
  [[nodiscard]] std::size_t size() const { return sessions_.size(); }
  // Returns the sessions in unspecified order.
  [[nodiscard]] const std::unordered_map<txn::SessionNumber, Session>& all() const { return sessions_; }

  // Arms the session's timer unless it is set to an earlier time. Only the earliest time is kept, so the
  // handler must arm the timer again.
  void set_timer(Session& session, std::uint64_t at_ms) {
    if (at_ms >= session.timer_ms) return;
    session.timer_ms = at_ms;
    timers_.emplace(at_ms, session.number);
  }
  // Returns a session whose timer has expired, or null.
  [[nodiscard]] Session* pop_expired(std::uint64_t now_ms) {
    while (!timers_.empty() && timers_.top().first <= now_ms) {
      const auto [at_ms, number] = timers_.top();
      timers_.pop();

      // A timer is stale if its session has ended or was given an earlier one.
      Session* session = find(number);
      if (session == nullptr || session->timer_ms != at_ms) continue;
      session->timer_ms = Session::never;
      return session;
    }
    return nullptr;
  }

 private:
  using Timer = std::pair<std::uint64_t, txn::SessionNumber>;
  std::unordered_map<txn::SessionNumber, Session> sessions_;
  std::priority_queue<Timer, std::vector<Timer>, std::greater<>> timers_;
};

}  // namespace vow::services
