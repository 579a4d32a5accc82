// The name under which a branch is prepared in a database: "vow.<xid>.<branch>.<nonce>". The nonce has eight
// digits of lowercase base32hex.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/types/branch.h"
#include "common/types/xid.h"

namespace vow::txn {

struct PreparedName {
  Xid xid;
  Preparation preparation;
};

// Joins the parts without validating them.
[[nodiscard]] std::string format_prepared_name(std::string_view xid, std::string_view branch,
                                               std::uint64_t nonce);
// Returns nullopt if `name` is malformed or its nonce is 0.
[[nodiscard]] std::optional<PreparedName> parse_prepared_name(std::string_view name);

}  // namespace vow::txn
