// The PostgreSQL roles with which the processes of a resource have recently connected. Only the role that has prepared
// a branch, or a superuser, can finish it. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/service/recovery/known_database.h"

namespace vow::services {

struct RoleUse {
  std::string role;
  bool is_superuser = false;
  Reporter reporter = Reporter::service;
  std::string process;  // the latest one with this role
  std::uint64_t at_ms = 0;

  [[nodiscard]] bool can_finish(const std::string& owner) const { return is_superuser || role == owner; }
};

// A process that could not finish the branches of another.
struct RoleMismatch {
  RoleUse preparer;
  RoleUse finisher;
};

class DatabaseRoles {
 public:
  static constexpr std::size_t max_uses = 8;
  static constexpr std::uint64_t retention_ms = 30'000;
  // An agent reports every second. One that has been silent for this much longer than another has been replaced.
  static constexpr std::uint64_t agent_silence_ms = 3'000;

  void add(RoleUse use);
  void expire(std::uint64_t now_ms);

  // Returns one of the agents if none of them can finish the branches of this role. Returns nothing if no agent has
  // reported its role.
  [[nodiscard]] std::optional<RoleUse> find_unable_agent(const std::string& role) const;
  [[nodiscard]] std::optional<RoleMismatch> find_mismatch() const;

 private:
  std::vector<RoleUse> uses_;  // the oldest first
};

}  // namespace vow::services
