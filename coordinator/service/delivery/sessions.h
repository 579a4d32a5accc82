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

struct HeldPoll {
  PollToken token;
  std::uint32_t commands_max = 0;
  std::uint64_t until_ms = 0;
};

struct ServedResource {
  Resources::Number resource = 0;
  std::uint32_t at = 0;  // index in Resource::instances
};

struct Session {
  static constexpr std::uint64_t never = std::numeric_limits<std::uint64_t>::max();

  txn::SessionNumber number;
  std::string process;
  std::uint64_t owner = 0;
  std::vector<ServedResource> serves;  // sorted by resource
  Load load;
  PlaceList queue;
  PlaceList in_flight;  // in dispatch order
  std::optional<HeldPoll> poll;
  std::uint64_t last_sign_ms = 0;
  std::uint64_t over = 0;          // the connection of the last poll
  bool is_cut_off = false;         // that connection has closed
  std::uint64_t wakes_at_ms = never;
  bool is_ready = false;  // is in Delivery::ready_
  bool is_freed = false;  // is in DeliveryState::freed_

  // Returns null if the session does not serve the resource.
  [[nodiscard]] const ServedResource* served(Resources::Number resource) const {
    const auto at = std::lower_bound(
        serves.begin(), serves.end(), resource,
        [](const ServedResource& each, Resources::Number wanted) { return each.resource < wanted; });
    return at == serves.end() || at->resource != resource ? nullptr : &*at;
  }
};

class Sessions {
 public:
  Session& add(txn::SessionNumber number) {
    const auto [at, is_new] = sessions_.try_emplace(number);
    VOW_CHECK(is_new, "session {} is open already", number.value());
    at->second.number = number;
    return at->second;
  }
  // Returns null if the session does not exist.
  [[nodiscard]] Session* find(txn::SessionNumber number) {
    const auto at = sessions_.find(number);
    return at == sessions_.end() ? nullptr : &at->second;
  }
  [[nodiscard]] const Session* find(txn::SessionNumber number) const {
    const auto at = sessions_.find(number);
    return at == sessions_.end() ? nullptr : &at->second;
  }
  [[nodiscard]] bool has(txn::SessionNumber number) const { return sessions_.contains(number); }
  void erase(txn::SessionNumber number) { sessions_.erase(number); }
  [[nodiscard]] std::size_t size() const { return sessions_.size(); }
  // Returns the sessions in unspecified order.
  [[nodiscard]] const std::unordered_map<txn::SessionNumber, Session>& all() const { return sessions_; }

  // Arms the session's timer unless it is set to an earlier time. Only the earliest time is kept, so the
  // handler must arm the timer again.
  void wake(Session& session, std::uint64_t at_ms) {
    if (at_ms >= session.wakes_at_ms) return;
    session.wakes_at_ms = at_ms;
    wakes_.push({at_ms, session.number});
  }
  // Returns a session whose timer has expired, or null.
  [[nodiscard]] Session* next_awake(std::uint64_t now_ms) {
    while (!wakes_.empty() && wakes_.top().first <= now_ms) {
      const auto [at_ms, number] = wakes_.top();
      wakes_.pop();
      Session* session = find(number);
      if (session == nullptr || session->wakes_at_ms != at_ms) continue;
      session->wakes_at_ms = Session::never;
      return session;
    }
    return nullptr;
  }

 private:
  using Wake = std::pair<std::uint64_t, txn::SessionNumber>;
  std::unordered_map<txn::SessionNumber, Session> sessions_;
  std::priority_queue<Wake, std::vector<Wake>, std::greater<>> wakes_;
};

}  // namespace vow::services
