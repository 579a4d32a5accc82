// Finds transactions that wait for each other across databases. Each database finds the deadlocks inside itself, and
// none of them sees these:
//
//   one has work in A and waits in B      A ──▶ B
//   one has work in B and waits in A      B ──▶ A      a circle: one of them must give way
//
// Processes report which of their transactions wait, again and again while one does. Each of these draws an arrow from
// every resource where it has work to the one where it waits. Who would close a circle, of any length, with arrows of
// older ones is to be rolled back and run again. It keeps its age, so that its turn comes.
//
// Who waits for whom is not known, only where. So two may be taken for a deadlock that wait for others, which costs one
// of them an attempt. Arrows from a resource to itself do not count: else each busy row would look like a deadlock.
//
// Nothing of this is replicated: processes tell a new leader all of it again.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/common/base/ids.h"
#include "coordinator/common/types/xid.h"
#include "thrift/gen/client/client_types.h"

namespace vow::services {

// The deadlocks that were ended last, for people. Their times are those of the monotonic clock.
struct RecentDeadlocks {
  static constexpr std::size_t count_max = 20;
  void add(std::uint64_t at_ms, std::string victim, std::string held, std::string wanted);
  std::deque<wire::DeadlockShown> all;
};

class Deadlocks {
 public:
  // How many waits and names of resources there may be, of all processes together. Beyond it, a report is not taken.
  static constexpr std::size_t names_max = 20'000;
  // A process that is silent for so long has ended, or nothing waits there any more.
  static constexpr std::uint64_t valid_ms = 100;
  // However many processes report, circles are not looked for more often; more rarely if there is much to look at.
  static constexpr std::uint64_t look_every_ms = 3;

  // What waits in that session now. Returns those of them that must give way; each is named until it is not reported
  // any more. None: there are too many.
  [[nodiscard]] std::optional<std::vector<wire::Victim>> report(txn::SessionNumber session,
                                                                std::vector<wire::Wait> waits,
                                                                std::uint64_t now_ms);

  [[nodiscard]] std::uint64_t found() const { return found_; }
  [[nodiscard]] const RecentDeadlocks& recent() const { return recent_; }
  // All that wait now. They are valid until the next report.
  [[nodiscard]] std::vector<const wire::Wait*> waits(std::uint64_t now_ms) const;

 private:
  struct Reported {
    std::vector<wire::Wait> waits;
    std::size_t names = 0;
    std::uint64_t at_ms = 0;
  };
  // One search takes at most so many steps, and the next one comes later by a millisecond for each 200 of them. So nobody
  // can keep the coordinator busy with many arrows. Deadlocks that are not found so end by the time limits of locks.
  static constexpr std::size_t steps_max = 50'000;
  static constexpr std::size_t steps_a_ms = 200;
  void look(std::uint64_t now_ms);

  std::map<txn::SessionNumber, Reported> reported_;
  std::size_t names_ = 0;  // in all of them
  std::uint64_t look_at_ms_ = 0;
  std::map<std::string, std::string> victims_;  // to whom each one gives way
  std::uint64_t found_ = 0;
  RecentDeadlocks recent_;
};

}  // namespace vow::services
