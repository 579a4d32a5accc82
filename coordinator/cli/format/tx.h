// A transaction in words: what became of it, what it waits for and why, and what could be done.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "thrift/gen/client/client_types.h"

namespace vow::cli {

// The outcome is final, though branches may still have to confirm it.
[[nodiscard]] bool is_decided(std::string_view state);
// Nothing is left to be waited for.
[[nodiscard]] bool is_over(const wire::TransactionShown& transaction);

// `transaction` is what GET /v1/transactions/{xid} answers; `now_ms` the time since 1970.
[[nodiscard]] std::string describe(const wire::TransactionShown& transaction, std::int64_t now_ms,
                                   bool colour);

}  // namespace vow::cli
