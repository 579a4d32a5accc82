// The principals of this term's sessions, and their usage of the leader's limits. A transaction belongs to the principal
// of the session in its xid and may outlive that session, so a principal is remembered after its session has closed.
//
// Sessions are identified by their index in the term. Anonymous sessions are not recorded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "coordinator/service/delivery/sessions.h"
#include "coordinator/service/types/request_context.h"
#include "coordinator/state/txn/open_transactions.h"

namespace vow::services {

// The usage of one principal. It exists until the term ends.
struct Account {
  std::string principal;
  txn::PrincipalCounts transactions{};
  std::size_t session_weight = 0;
  std::size_t session_numbers = 0;  // allocated in this term
  std::size_t served_names = 0;     // the sum over its open sessions
  std::size_t decided_names = 0;    // resource names that it has added to the decisions
  std::size_t leases = 0;
  std::size_t lock_requests = 0;
  std::size_t held_saga_bytes = 0;   // of commits that are not decided yet
  std::size_t held_label_bytes = 0;  // of unfinished transactions

  struct BitmapUsage {
    std::uint64_t hour = 0;
    std::size_t commits = 0;
    std::unordered_set<std::uint64_t> chunks{};
  };
  BitmapUsage bitmap{};

  struct ClosedSession {
    std::uint64_t at_ms = 0;
    std::uint32_t session = 0;
  };
  std::deque<ClosedSession> closed_sessions{};  // oldest first
};

class SessionOwners {
 public:
  struct OpenSession {
    std::shared_ptr<const Caller> caller;
    std::size_t resources = 0;
  };

  // Returns null for an empty name, which stands for an anonymous caller.
  [[nodiscard]] Account* account(const std::string& principal) {
    if (principal.empty()) return nullptr;
    const auto [it, is_new] = accounts_.try_emplace(principal);
    if (is_new) it->second.principal = principal;
    return &it->second;
  }
  // Returns null if the session is not recorded.
  [[nodiscard]] Account* find(std::uint32_t session) const {
    const auto it = by_session_.find(session);
    return it == by_session_.end() ? nullptr : it->second;
  }

  void open(std::uint32_t session, const OpenSession& details) {
    Account& owner = add(session, details.caller->principal);
    owner.session_weight += session_weight(details.resources);
    owner.served_names += details.resources;
    open_[session] = details;
  }
  // Has no effect unless the session is open.
  void close(std::uint32_t session, std::uint64_t now_ms) {
    const auto closed = open_.extract(session);
    if (closed.empty()) return;
    Account& owner = *find(session);
    owner.session_weight -= session_weight(closed.mapped().resources);
    owner.served_names -= closed.mapped().resources;
    owner.closed_sessions.push_back({now_ms, session});
  }
  // Records a session that only provides xids, and is never open.
  void add_closed(std::uint32_t session, const std::string& principal, std::uint64_t now_ms) {
    add(session, principal).closed_sessions.push_back({now_ms, session});
  }
  // Forgets and returns the sessions that closed before `before_ms`, and the oldest ones of each principal beyond
  // `max_closed`. A principal that opens too many sessions therefore affects only its own transactions.
  [[nodiscard]] std::vector<std::uint32_t> forget(std::uint64_t before_ms, std::size_t max_closed) {
    std::vector<std::uint32_t> forgotten;
    for (auto& [principal, owner] : accounts_) {
      auto& sessions = owner.closed_sessions;
      while (!sessions.empty() && (sessions.front().at_ms < before_ms || sessions.size() > max_closed)) {
        by_session_.erase(forgotten.emplace_back(sessions.front().session));
        sessions.pop_front();
      }
    }
    return forgotten;
  }

  [[nodiscard]] std::map<std::string, Account>& accounts() { return accounts_; }
  [[nodiscard]] const std::map<std::uint32_t, OpenSession>& open_sessions() const { return open_; }

 private:
  Account& add(std::uint32_t session, const std::string& principal) {
    Account& owner = *(by_session_[session] = account(principal));
    ++owner.session_numbers;
    return owner;
  }

  std::map<std::string, Account> accounts_;
  std::unordered_map<std::uint32_t, Account*> by_session_;
  std::map<std::uint32_t, OpenSession> open_;
};

}  // namespace vow::services
