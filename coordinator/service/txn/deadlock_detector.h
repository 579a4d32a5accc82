// Detects deadlocks across databases, which no single database can see:
//
//    T1 holds locks in A and waits in B    A ──▶ B
//    T2 holds locks in B and waits in A    B ──▶ A    a cycle: one of them must be rolled back
//
// Participants periodically report their waiting transactions. Each transaction adds an edge to a wait-for
// graph of resources, from every resource that it holds to the one that it awaits. A transaction that would
// close a cycle with the edges of older ones is the victim. Its retry keeps the original start time, which
// prevents starvation.
//
// Lock holders are unknown, so false positives are possible; each costs one retry. Self-edges are ignored,
// because otherwise every contended row would look like a deadlock.
//
// Nothing is replicated: participants report their waits to a new leader again.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/types/xid.h"
#include "coordinator/service/quota/ledger.h"
#include "thrift/gen/client/client_types.h"

namespace vow::services {

// The most recently resolved deadlocks, for display. Timestamps are monotonic.
struct RecentDeadlocks {
  static constexpr std::size_t max_count = 20;
  void add(std::uint64_t at_ms, std::string victim, std::string held, std::string wanted);
  std::deque<wire::DeadlockInfo> entries;
};

class DeadlockDetector {
 public:
  // Lifetime of a report that is not refreshed.
  static constexpr std::uint64_t report_ttl_ms = 100;
  // Minimum interval between searches. The interval grows with the cost of a search.
  static constexpr std::uint64_t search_interval_ms = 3;

  explicit DeadlockDetector(Ledger& ledger) : ledger_(&ledger) {}

  // Replaces the session's waits and returns the victims among them. A victim is returned for as long as it
  // is reported. Fails if the waits and their resource names exceed the account's share of Limit::lock_waits.
  [[nodiscard]] Result<std::vector<wire::DeadlockVictim>, Error> report(txn::SessionNumber session,
                                                                        std::vector<wire::LockWait> waits,
                                                                        std::uint64_t now_ms,
                                                                        Account* account = nullptr);
  // Drops the reports that were not refreshed.
  void expire(std::uint64_t now_ms);

  [[nodiscard]] std::uint64_t victim_count() const { return victim_count_; }
  [[nodiscard]] const RecentDeadlocks& recent() const { return recent_; }
  // Returns all current waits. The pointers are valid until the next report.
  [[nodiscard]] std::vector<const wire::LockWait*> waits(std::uint64_t now_ms) const;

 private:
  struct SessionWaits {
    std::vector<wire::LockWait> waits;
    Charge charge;
    std::uint64_t at_ms = 0;
    std::string principal;
  };
  // A search takes at most `max_steps`, divided equally among the principals. It delays the next search by 1
  // ms per `steps_per_ms`, so that a large graph cannot monopolize the event loop. Lock timeouts resolve the
  // deadlocks that are missed.
  static constexpr std::size_t max_steps = 50'000;
  static constexpr std::size_t steps_per_ms = 200;
  void search(std::uint64_t now_ms);

  Ledger* ledger_;
  std::map<txn::SessionNumber, SessionWaits> reported_;
  std::uint64_t next_search_ms_ = 0;
  std::map<std::string, std::string> victims_;  // maps each victim to the conflicting transaction
  std::uint64_t victim_count_ = 0;
  RecentDeadlocks recent_;
};

}  // namespace vow::services
