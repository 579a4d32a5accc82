// Output of `vow tx show`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "thrift/gen/client/client_types.h"

namespace vow::cli {

// Returns true if the transaction has committed, even if branches have yet to confirm it.
[[nodiscard]] bool has_committed(std::string_view state);
// Returns true if the outcome is final, even if branches have yet to confirm it.
[[nodiscard]] bool is_decided(std::string_view state);
// Returns true if the transaction is decided and no longer blocked on anything.
[[nodiscard]] bool is_finished(const wire::TransactionInfo& transaction);

// Describes the transaction's state, branches and remedies. `now_ms` is Unix time.
[[nodiscard]] std::string describe(const wire::TransactionInfo& transaction, std::int64_t now_ms, bool color);
// Lists the attempts of one run(). Returns an empty string unless there are several.
[[nodiscard]] std::string describe_attempts(const std::vector<wire::TransactionInfo>& attempts,
                                            std::int64_t now_ms, bool color);

}  // namespace vow::cli
