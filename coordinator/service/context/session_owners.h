// The principals of this term's sessions. A transaction belongs to the principal of the session in its xid
// and may outlive that session, so the ledger keeps the owner after its session has closed.
//
// Sessions are identified by their index in the term. Anonymous sessions are not recorded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "coordinator/service/quota/ledger.h"
#include "coordinator/service/types/request_context.h"

namespace vow::services {

class SessionOwners {
 public:
  struct OpenSession {
    std::shared_ptr<const Caller> caller;
    Charge weight;
    Charge served_names;
  };

  explicit SessionOwners(Ledger& ledger) : ledger_(ledger) {}

  // Records a session that serves this many resources.
  void open(std::uint32_t session, const std::shared_ptr<const Caller>& caller, std::size_t resources);
  // Has no effect unless the session is open.
  void close(std::uint32_t session, std::uint64_t now_ms);
  // Records a session that only provides xids, and is never open.
  void add_closed(std::uint32_t session, const std::string& principal, std::uint64_t now_ms);
  // Forgets and returns the sessions that closed before `before_ms`, and the oldest ones of each principal
  // beyond `max_closed`. A principal that opens too many sessions therefore affects only its own
  // transactions.
  [[nodiscard]] std::vector<std::uint32_t> forget(std::uint64_t before_ms, std::size_t max_closed);

  [[nodiscard]] const std::map<std::uint32_t, OpenSession>& open_sessions() const { return open_; }

 private:
  struct ClosedSession {
    std::uint64_t at_ms = 0;
    std::uint32_t session = 0;
  };
  struct Principal {
    Charge session_numbers;            // a number is not reused within the term
    std::deque<ClosedSession> closed;  // oldest first
  };
  Account& add(std::uint32_t session, const std::string& principal);

  Ledger& ledger_;
  std::map<std::string, Principal> principals_;
  std::map<std::uint32_t, OpenSession> open_;
};

}  // namespace vow::services
