// Accounts in a SQLite file: WAL, synchronous = FULL.
//
// SQLite has no prepared state, so the baseline commits two independent local transactions. Unlike Vow it is
// not atomic; it is only a lower bound for durable writes to two files. Each side uses a single connection.
#pragma once

#include <memory>

#include "bench/xa/accounts.h"

namespace vow::bench {

[[nodiscard]] std::unique_ptr<Accounts> accounts_in_sqlite();

}  // namespace vow::bench
