#include "coordinator/service/txn/deadlock_detector.h"

#include <set>
#include <utility>

namespace vow::services {
namespace {

// A transaction may wait in several resources concurrently, in different processes.
struct Waiting {
  std::set<std::string> works_in;
  std::set<std::string> waits_in;
};

// An acyclic graph of resources. Each edge is labeled with the first transaction that added it.
class Arrows {
 public:
  void add(const std::string& from, const std::string& to, const std::string& by) {
    all_[from].emplace(to, by);
  }
  [[nodiscard]] bool has(const std::string& from, const std::string& to) const {
    const auto begin = all_.find(from);
    return begin != all_.end() && begin->second.contains(to);
  }
  // Returns the transaction that owns the first edge of a path between the resources, or null.
  [[nodiscard]] const std::string* way(const std::string& from, const std::string& to,
                                       std::size_t& steps_left) {
    const auto begin = all_.find(from);
    if (begin == all_.end()) return nullptr;
    for (const auto& [next, by] : begin->second) {
      std::set<std::string> seen{from};
      if (leads(next, to, seen, steps_left)) return &by;
    }
    return nullptr;
  }

 private:
  [[nodiscard]] bool leads(const std::string& from, const std::string& to, std::set<std::string>& seen,
                           std::size_t& steps_left) const {
    std::vector<const std::string*> open{&from};
    while (!open.empty() && steps_left > 0) {
      --steps_left;
      const std::string& at = *open.back();
      open.pop_back();
      if (at == to) return true;
      if (!seen.insert(at).second) continue;
      const auto arrows = all_.find(at);
      if (arrows == all_.end()) continue;
      for (const auto& [next, by] : arrows->second) open.push_back(&next);
    }
    return false;
  }

  std::map<std::string, std::map<std::string, std::string>> all_;
};

}  // namespace

void RecentDeadlocks::add(std::uint64_t at_ms, std::string victim, std::string held, std::string wanted) {
  if (all.size() == count_max) all.pop_back();
  wire::DeadlockShown& one = all.emplace_front();
  one.at_ms = static_cast<std::int64_t>(at_ms);
  one.victim = std::move(victim);
  one.held = std::move(held);
  one.wanted = std::move(wanted);
}

std::optional<std::vector<wire::Victim>> Deadlocks::report(txn::SessionNumber session,
                                                           std::vector<wire::Wait> waits,
                                                           std::uint64_t now_ms) {
  // Drop the session's previous report and all expired reports.
  std::erase_if(reported_, [&](const auto& each) {
    const bool is_over = each.first == session || each.second.at_ms + valid_ms <= now_ms;
    if (is_over) names_ -= each.second.names;
    return is_over;
  });
  std::size_t names = waits.size();
  for (const wire::Wait& each : waits) names += each.works_in.size();
  if (names_ + names > names_max) return std::nullopt;
  names_ += names;
  std::set<std::string> here;
  for (const wire::Wait& each : waits) here.insert(each.xid);
  if (!waits.empty()) reported_[session] = {std::move(waits), names, now_ms};
  if (now_ms >= look_at_ms_) look(now_ms);
  std::vector<wire::Victim> victims;
  for (const std::string& xid : here) {
    const auto found = victims_.find(xid);
    if (found == victims_.end()) continue;
    wire::Victim& victim = victims.emplace_back();
    victim.xid = found->first;
    victim.gives_way_to = found->second;
  }
  return victims;
}

std::vector<const wire::Wait*> Deadlocks::waits(std::uint64_t now_ms) const {
  std::vector<const wire::Wait*> all;
  for (const auto& [session, reported] : reported_) {
    if (reported.at_ms + valid_ms <= now_ms) continue;
    for (const wire::Wait& each : reported.waits) all.push_back(&each);
  }
  return all;
}

void Deadlocks::look(std::uint64_t now_ms) {
  std::map<std::pair<std::int64_t, std::string>, Waiting> by_age;
  for (const auto& [session, reported] : reported_) {
    for (const wire::Wait& each : reported.waits) {
      Waiting& one = by_age[{each.begun_ms, each.xid}];
      one.waits_in.insert(each.waits_in);
      one.works_in.insert(each.works_in.begin(), each.works_in.end());
    }
  }

  // Add edges oldest first. A transaction that would close a cycle is a victim and adds no edges.
  Arrows arrows;
  std::size_t steps_left = steps_max;
  std::map<std::string, std::string> victims;
  for (const auto& [age, one] : by_age) {
    const std::string& xid = age.second;
    std::vector<std::pair<std::string, std::string>> own;
    const std::string* older = nullptr;
    std::size_t closing = 0;  // index of the new edge that closes the cycle
    for (const std::string& from : one.works_in) {
      if (one.waits_in.contains(from)) continue;
      for (const std::string& to : one.waits_in) {
        if (steps_left == 0) break;
        --steps_left;
        if (arrows.has(from, to)) continue;  // an existing edge cannot close a cycle
        own.emplace_back(from, to);
        if (older == nullptr) {
          older = arrows.way(to, from, steps_left);
          closing = own.size() - 1;
        }
      }
    }
    if (older == nullptr) {
      for (const auto& [from, to] : own) arrows.add(from, to, xid);
      continue;
    }
    if (!victims_.contains(xid)) {
      ++found_;
      recent_.add(now_ms, xid, own[closing].first, own[closing].second);
    }
    victims.emplace(xid, *older);
  }
  victims_ = std::move(victims);
  look_at_ms_ = now_ms + look_every_ms + (names_ + steps_max - steps_left) / steps_a_ms;
}

}  // namespace vow::services
