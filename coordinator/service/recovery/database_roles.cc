#include "coordinator/service/recovery/database_roles.h"

#include <utility>

namespace vow::services {

void DatabaseRoles::add(RoleUse use) {
  std::erase_if(uses_, [&](const RoleUse& known) {
    if (known.reporter != use.reporter) return false;

    const bool is_replaced = known.reporter == Reporter::agent && known.at_ms + agent_silence_ms < use.at_ms;
    return known.role == use.role || known.process == use.process || is_replaced;
  });

  // Keep the agents, because many instances with a role each would otherwise displace them.
  if (uses_.size() >= max_uses) {
    auto oldest = uses_.begin();
    while (oldest + 1 != uses_.end() && oldest->reporter == Reporter::agent) ++oldest;
    uses_.erase(oldest);
  }
  uses_.push_back(std::move(use));
}

void DatabaseRoles::expire(std::uint64_t now_ms) {
  std::erase_if(uses_, [&](const RoleUse& use) { return now_ms >= use.at_ms + retention_ms; });
}

std::optional<RoleUse> DatabaseRoles::find_unable_agent(const std::string& role) const {
  std::optional<RoleUse> unable;
  for (const RoleUse& use : uses_) {
    if (use.reporter != Reporter::agent) continue;
    if (use.can_finish(role)) return std::nullopt;
    unable = use;
  }
  return unable;
}

std::optional<RoleMismatch> DatabaseRoles::find_mismatch() const {
  for (const RoleUse& preparer : uses_) {
    if (preparer.reporter == Reporter::agent) continue;

    for (const RoleUse& finisher : uses_) {
      const bool gets_commands = finisher.reporter != Reporter::stateless;
      if (gets_commands && !finisher.can_finish(preparer.role)) return RoleMismatch{preparer, finisher};
    }
  }
  return std::nullopt;
}

}  // namespace vow::services
