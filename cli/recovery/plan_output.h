// The output of `vow recover resolve`.
#pragma once

#include <string>
#include <vector>

#include "cli/format/json.h"
#include "cli/recovery/plan.h"

namespace vow::cli {

// Describes each transaction with its evidence, and then the missing evidence.
[[nodiscard]] std::string format_plan(const RecoveryPlan& plan, const std::vector<std::string>& notes);
// Describes the state after the command, and the next step.
[[nodiscard]] std::string format_resolution(const RecoveryPlan& plan,
                                            const std::vector<UnfinishedBranch>& unfinished, bool is_applied);
[[nodiscard]] JsonObject plan_to_json(const RecoveryPlan& plan,
                                      const std::vector<UnfinishedBranch>& unfinished,
                                      const std::vector<std::string>& notes);

// Both return one line without a newline.
[[nodiscard]] std::string describe_unfinished(const UnfinishedBranch& unfinished);
[[nodiscard]] std::string unfinished_remedy(const UnfinishedBranch& unfinished);

}  // namespace vow::cli
