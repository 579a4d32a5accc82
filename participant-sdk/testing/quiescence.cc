#include "participant-sdk/testing/quiescence.h"

#include <fmt/format.h>

namespace vow::testing {
namespace {

constexpr const char* active_states[] = {"open", "preparing", "deciding", "committing", "rolling_back"};

}  // namespace

std::vector<std::string> pending_in_coordinator(const services::NodeCoordinator& coordinator) {
  std::vector<std::string> pending;
  for (const char* const state : active_states) {
    for (const services::TransactionInfo& item :
         coordinator.status().list_transactions({.state = state, .resource = {}})) {
      const std::string suffix = item.blocked_on.empty() ? "" : "; blocked on " + item.blocked_on;
      pending.push_back(fmt::format("transaction {} is {}{}", item.xid, item.state, suffix));
    }
  }
  // A new leader resumes the replicated decisions gradually.
  const std::size_t replicated = coordinator.machine().decisions().unfinished();
  if (pending.empty() && replicated > 0)
    pending.push_back(fmt::format("{} decisions are unfinished", replicated));
  return pending;
}

std::vector<std::string> pending_in_clients(ClusterState& clients) {
  std::vector<std::string> pending;
  clients.for_each_client([&](sdk::ProbeTarget& client) {
    for (const std::string& name : client.held()) pending.push_back("a client holds " + name);
    try {
      const std::size_t found = client.recover_all();
      if (found > 0) pending.push_back(fmt::format("{} branches were found prepared in databases", found));
    } catch (const crashed& dead) {
      pending.push_back(dead.process + " has just crashed");
    }
  });
  return pending;
}

}  // namespace vow::testing
