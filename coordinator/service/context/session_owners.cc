#include "coordinator/service/context/session_owners.h"

#include "coordinator/service/delivery/sessions.h"

namespace vow::services {

Account& SessionOwners::add(std::uint32_t session, const std::string& principal) {
  Account& account = *ledger_.account(principal);
  ledger_.set_owner(session, account);

  Charge& numbers = principals_[principal].session_numbers;
  numbers = ledger_.charge(Limit::session_numbers, &account, numbers.amount() + 1);
  return account;
}

void SessionOwners::open(std::uint32_t session, const std::shared_ptr<const Caller>& caller,
                         std::size_t resources) {
  Account& account = add(session, caller->principal);
  open_[session] = {.caller = caller,
                    .weight = ledger_.charge(Limit::sessions, &account, session_weight(resources)),
                    .served_names = ledger_.charge(Limit::served_names, &account, resources)};
}

void SessionOwners::close(std::uint32_t session, std::uint64_t now_ms) {
  const auto closed = open_.extract(session);
  if (closed.empty()) return;

  principals_[closed.mapped().caller->principal].closed.push_back({now_ms, session});
}

void SessionOwners::add_closed(std::uint32_t session, const std::string& principal, std::uint64_t now_ms) {
  add(session, principal);
  principals_[principal].closed.push_back({now_ms, session});
}

std::vector<std::uint32_t> SessionOwners::forget(std::uint64_t before_ms, std::size_t max_closed) {
  std::vector<std::uint32_t> forgotten;
  for (auto& [name, principal] : principals_) {
    std::deque<ClosedSession>& closed = principal.closed;
    while (!closed.empty() && (closed.front().at_ms < before_ms || closed.size() > max_closed)) {
      forgotten.push_back(closed.front().session);
      ledger_.forget_owner(closed.front().session);
      closed.pop_front();
    }
  }
  return forgotten;
}

}  // namespace vow::services
