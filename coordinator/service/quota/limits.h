// The limits at which a leader rejects requests, and warnings about them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace vow::services {

enum class Limit : std::uint8_t {
  // In bytes.
  memory,         // the heap, as the allocator measures it
  state,          // the state quota, which contains the next five
  sagas,          // running sagas
  pending_sagas,  // the sagas and outputs of commits that are not decided yet
  keys,
  labels,
  registered,
  committed_bits,
  saga_work,  // the scans of one principal's sagas beyond its share of the CPU time
  proposals,  // the large records that are in flight to the log

  // In the weights of native transactions.
  open,
  undelivered,
  tombstones,

  // Counts.
  backlog,  // the commands of one resource
  locked_rows,
  decided_names,  // the resource names in decisions
  served_names,   // the resource names that sessions serve
  sessions,       // by weight
  session_numbers,
  leases,
  lock_requests,
  lease_requests,  // the lock requests of one lease
  lock_waits,      // the waits and resource names of deadlock detection
  scan_reports,
  holds,  // that are waiting or active
};
inline constexpr std::size_t limit_count = static_cast<std::size_t>(Limit::holds) + 1;

// An amount for each limit.
class Amounts {
 public:
  [[nodiscard]] std::size_t& operator[](Limit limit) { return amounts_[static_cast<std::size_t>(limit)]; }
  [[nodiscard]] std::size_t operator[](Limit limit) const {
    return amounts_[static_cast<std::size_t>(limit)];
  }

 private:
  std::array<std::size_t, limit_count> amounts_{};
};

struct LimitInfo {
  // The name in errors and metrics: a configuration setting, or a share of the memory budget such as
  // budget.state. Several limits may have the same name.
  std::string_view setting;
  std::string_view unit;
  std::string_view remedy;
};
[[nodiscard]] const LimitInfo& limit_info(Limit limit);

struct LimitUsage {
  enum class Level : std::uint8_t { normal, near, reached };

  Limit limit = Limit::state;
  std::size_t used = 0;
  std::size_t max = 1;

  [[nodiscard]] std::string_view setting() const { return limit_info(limit).setting; }
  [[nodiscard]] Level level() const {
    if (used >= max) return Level::reached;
    return used >= max - max / 5 ? Level::near : Level::normal;
  }
  [[nodiscard]] double ratio() const { return static_cast<double>(used) / static_cast<double>(max); }
};

// Returns a human-readable description of the usage.
[[nodiscard]] std::string describe_usage(const LimitUsage& usage);

class LimitMonitor {
 public:
  // Returns warnings for limits that are newly near or reached. A warning is repeated only after usage has
  // stayed lower for a minute.
  [[nodiscard]] std::vector<std::string> check(const std::vector<LimitUsage>& usages, std::uint64_t now_ms);

 private:
  struct Notice {
    LimitUsage::Level level = LimitUsage::Level::normal;
    std::uint64_t since_ms = 0;  // last time usage was at this level
  };
  std::map<Limit, Notice> notices_;
};

}  // namespace vow::services
