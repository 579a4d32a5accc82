#include "coordinator/service/txn/deadlock_detector.h"

#include <set>
#include <utility>

namespace vow::services {
namespace {

// A transaction may wait in several resources concurrently, in different processes.
struct WaitingTransaction {
  std::set<std::string> held_resources;
  std::set<std::string> awaited_resources;
  std::size_t* steps_left = nullptr;  // of the principal that reported it
};

// An acyclic graph of resources. Each edge is labeled with the first transaction that added it.
class WaitForGraph {
 public:
  void add(const std::string& from, const std::string& to, const std::string& xid) {
    edges_[from].emplace(to, xid);
  }
  [[nodiscard]] bool has(const std::string& from, const std::string& to) const {
    const auto it = edges_.find(from);
    return it != edges_.end() && it->second.contains(to);
  }
  // Returns the transaction that owns the first edge of a path between the resources, or null.
  [[nodiscard]] const std::string* find_path(const std::string& from, const std::string& to,
                                             std::size_t& steps_left) {
    const auto it = edges_.find(from);
    if (it == edges_.end()) return nullptr;
    for (const auto& [next, xid] : it->second) {
      std::set<std::string> visited{from};
      if (is_reachable(next, to, visited, steps_left)) return &xid;
    }
    return nullptr;
  }

 private:
  [[nodiscard]] bool is_reachable(const std::string& from, const std::string& to,
                                  std::set<std::string>& visited, std::size_t& steps_left) const {
    std::vector<const std::string*> stack{&from};
    while (!stack.empty() && steps_left > 0) {
      --steps_left;
      const std::string& current = *stack.back();
      stack.pop_back();
      if (current == to) return true;

      if (!visited.insert(current).second) continue;
      const auto edges = edges_.find(current);
      if (edges == edges_.end()) continue;
      for (const auto& [next, xid] : edges->second) stack.push_back(&next);
    }
    return false;
  }

  std::map<std::string, std::map<std::string, std::string>> edges_;
};

// The edges that a waiting transaction would add to the graph.
struct CandidateEdges {
  std::vector<std::pair<std::string, std::string>> edges;
  const std::string* older = nullptr;  // if an edge closes a cycle, an older transaction on that cycle
  std::size_t closing_edge = 0;        // the index of that edge

  [[nodiscard]] bool closes_cycle() const { return older != nullptr; }
};

// Returns the transaction's edges that the graph lacks, as far as its principal's steps suffice.
CandidateEdges find_candidate_edges(WaitForGraph& graph, const WaitingTransaction& transaction) {
  std::size_t& steps_left = *transaction.steps_left;
  CandidateEdges result;
  for (const std::string& from : transaction.held_resources) {
    if (transaction.awaited_resources.contains(from)) continue;
    for (const std::string& to : transaction.awaited_resources) {
      if (steps_left == 0) break;
      --steps_left;
      if (graph.has(from, to)) continue;  // an existing edge cannot close a cycle

      result.edges.emplace_back(from, to);
      if (!result.closes_cycle()) {
        result.older = graph.find_path(to, from, steps_left);
        result.closing_edge = result.edges.size() - 1;
      }
    }
  }
  return result;
}

}  // namespace

void RecentDeadlocks::add(std::uint64_t at_ms, std::string victim, std::string held, std::string wanted) {
  if (entries.size() == max_count) entries.pop_back();
  wire::DeadlockInfo& entry = entries.emplace_front();
  entry.at_ms = static_cast<std::int64_t>(at_ms);
  entry.victim = std::move(victim);
  entry.held = std::move(held);
  entry.wanted = std::move(wanted);
}

void DeadlockDetector::expire(std::uint64_t now_ms) {
  std::erase_if(reported_, [&](const auto& item) { return item.second.at_ms + report_ttl_ms <= now_ms; });
}

Result<std::vector<wire::DeadlockVictim>, Error> DeadlockDetector::report(txn::SessionNumber session,
                                                                          std::vector<wire::LockWait> waits,
                                                                          std::uint64_t now_ms,
                                                                          Account* account) {
  // Drop the session's previous report first, so that it does not count against the quota of the new one.
  reported_.erase(session);
  expire(now_ms);

  // Store the report. The ledger only decides on one more unit, so treat the other entries as already used.
  std::set<std::string> reported_xids;
  if (!waits.empty()) {
    std::size_t entries = waits.size();
    for (const wire::LockWait& item : waits) entries += item.held_resources.size();
    if (auto error = ledger_->admit(Limit::lock_waits, account, entries - 1))
      return Failure{*std::move(error)};

    for (const wire::LockWait& item : waits) reported_xids.insert(item.xid);
    reported_[session] = {.waits = std::move(waits),
                          .charge = ledger_->charge(Limit::lock_waits, account, entries),
                          .at_ms = now_ms,
                          .principal = account != nullptr ? account->name : ""};
  }

  // Return this session's victims from the latest search, which may be older than the report.
  if (now_ms >= next_search_ms_) search(now_ms);

  std::vector<wire::DeadlockVictim> victims;
  for (const std::string& xid : reported_xids) {
    const auto found = victims_.find(xid);
    if (found == victims_.end()) continue;
    wire::DeadlockVictim& victim = victims.emplace_back();
    victim.xid = found->first;
    victim.conflicts_with = found->second;
  }
  return victims;
}

std::vector<const wire::LockWait*> DeadlockDetector::waits(std::uint64_t now_ms) const {
  std::vector<const wire::LockWait*> result;
  for (const auto& [session, reported] : reported_) {
    if (reported.at_ms + report_ttl_ms <= now_ms) continue;
    for (const wire::LockWait& item : reported.waits) result.push_back(&item);
  }
  return result;
}

void DeadlockDetector::search(std::uint64_t now_ms) {
  // Merge the reports of each transaction. Its steps are taken from the budget of the principal that reported
  // it; if there are several, from that of the last report.
  std::map<std::pair<std::int64_t, std::string>, WaitingTransaction> by_age;
  std::map<std::string, std::size_t> budgets;  // by principal
  for (const auto& [session, reported] : reported_) {
    for (const wire::LockWait& item : reported.waits) {
      WaitingTransaction& entry = by_age[{item.start_time_ms, item.xid}];
      entry.steps_left = &budgets[reported.principal];
      entry.awaited_resources.insert(item.awaited_resource);
      entry.held_resources.insert(item.held_resources.begin(), item.held_resources.end());
    }
  }

  // Divide the steps equally, so that one principal's waits cannot starve the search for another's.
  for (auto& [principal, steps] : budgets) steps = max_steps / budgets.size();

  // Add edges oldest first. A transaction that would close a cycle is a victim and adds no edges.
  WaitForGraph graph;
  std::map<std::string, std::string> victims;
  for (const auto& [age, entry] : by_age) {
    const std::string& xid = age.second;
    const CandidateEdges candidate = find_candidate_edges(graph, entry);
    if (!candidate.closes_cycle()) {
      for (const auto& [from, to] : candidate.edges) graph.add(from, to, xid);
      continue;
    }

    // Count a victim once, although each search finds it for as long as it is reported.
    if (!victims_.contains(xid)) {
      ++victim_count_;
      const auto& [held, wanted] = candidate.edges[candidate.closing_edge];
      recent_.add(now_ms, xid, held, wanted);
    }
    victims.emplace(xid, *candidate.older);
  }
  victims_ = std::move(victims);

  // Delay the next search in proportion to the cost of this one: the entries that were merged, which the
  // ledger has counted, and the steps that were taken.
  const std::size_t merged_entries = ledger_->charged()[Limit::lock_waits];
  std::size_t steps_taken = 0;
  for (const auto& [principal, steps_left] : budgets) steps_taken += max_steps / budgets.size() - steps_left;
  next_search_ms_ = now_ms + search_interval_ms + (merged_entries + steps_taken) / steps_per_ms;
}

}  // namespace vow::services
