// The modes of the branches that a participant's database can hold.
#pragma once

#include <string_view>

#include "common/types/named_enum.h"

namespace vow {

// The kinds of the rows of vow_branch (vow/record.h), and Seata's `at`.
VOW_NAMED_ENUM(BranchMode, xa, tcc, hooks, onephase, step, at);

// Parses the kind of a row. Like the SDK, it treats a kind from a newer release as `hooks`, for which a missing row
// proves nothing.
[[nodiscard]] inline BranchMode parse_branch_mode(std::string_view kind) {
  return parse_name<BranchMode>(kind).value_or(BranchMode::hooks);
}

}  // namespace vow
