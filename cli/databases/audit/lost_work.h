// Finds the work that a database has lost after confirming it, as in a failover to an asynchronous replica.
// Every branch of a commit in the cluster's history must be prepared or have its row, until that row expires.
//
// The history names resources, not databases. A resource belongs to the database that --db names, or else to
// the one that has any of its rows. Saga steps always need such a row, because the history does not show
// which steps use a database.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "cli/databases/audit/audit_rules.h"
#include "cli/databases/database_flags.h"

namespace vow::cli {

struct LostWork {
  std::vector<Violation> violations;
  std::uint64_t checked = 0;        // branches and steps
  std::int64_t oldest_ms = 0;       // the end time of the oldest one
  std::set<std::string> resources;  // that were checked
  std::vector<std::string> unchecked;
  bool is_conclusive = true;  // false if unchecked work may belong to the audited databases
};

struct LostWorkOptions {
  std::int64_t since_ms = 0;                 // 0 checks all work whose rows are still kept
  std::size_t max_violations = 0;            // for each resource or step
  std::vector<std::string> ignored_steps{};  // those that write no row, as "resource/name"
};

[[nodiscard]] LostWork find_lost_work(const Context& context, const Databases& databases,
                                      const LostWorkOptions& options);

}  // namespace vow::cli
