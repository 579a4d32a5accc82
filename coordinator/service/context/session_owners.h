// The principals of this term's sessions. A transaction belongs to the principal of the session in its xid and may
// outlive that session, so a principal is remembered after its session has closed.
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
#include <utility>
#include <vector>

#include "coordinator/service/types/request_context.h"

namespace vow::services {

class SessionOwners {
 public:
  using OpenSessions = std::map<std::uint32_t, std::shared_ptr<const Caller>>;

  void open(std::uint32_t session, std::shared_ptr<const Caller> caller) {
    principals_[session] = &closed_.try_emplace(caller->principal).first->first;
    open_[session] = std::move(caller);
  }
  // Records a session as closed, whether or not it was open.
  void close(std::uint32_t session, const std::string& principal, std::uint64_t now_ms) {
    const auto sessions = closed_.try_emplace(principal).first;
    sessions->second.push_back({now_ms, session});
    principals_[session] = &sessions->first;
    open_.erase(session);
  }
  // Forgets and returns the sessions that closed before `before_ms`, and the oldest ones of each principal beyond
  // `max_closed`. A principal that opens too many sessions therefore affects only its own transactions.
  [[nodiscard]] std::vector<std::uint32_t> forget(std::uint64_t before_ms, std::size_t max_closed) {
    std::vector<std::uint32_t> forgotten;
    for (auto& [principal, sessions] : closed_) {
      while (!sessions.empty() && (sessions.front().at_ms < before_ms || sessions.size() > max_closed)) {
        principals_.erase(forgotten.emplace_back(sessions.front().session));
        sessions.pop_front();
      }
    }
    return forgotten;
  }

  // Returns null if the session is not recorded.
  [[nodiscard]] const std::string* find(std::uint32_t session) const {
    const auto it = principals_.find(session);
    return it == principals_.end() ? nullptr : it->second;
  }
  [[nodiscard]] const OpenSessions& open_sessions() const { return open_; }

 private:
  struct Closed {
    std::uint64_t at_ms = 0;
    std::uint32_t session = 0;
  };
  OpenSessions open_;
  std::map<std::string, std::deque<Closed>> closed_;  // by principal, oldest first; keys are never erased
  std::unordered_map<std::uint32_t, const std::string*> principals_;  // the values point to keys of `closed_`
};

}  // namespace vow::services
