// Accounts in a SQLite file: WAL, synchronous = FULL.
//
// SQLite has no prepared state, so the floor commits two independent local transactions, without a decision record.
// Unlike Vow it is not atomic; it is only a lower bound for durable writes to two files. Each side uses one connection.
#pragma once

#include <memory>

#include "bench/xa/accounts.h"

namespace vow::bench {

[[nodiscard]] std::unique_ptr<Accounts> accounts_in_sqlite();

}  // namespace vow::bench
