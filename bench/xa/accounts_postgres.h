// Accounts on a private, durable (fsync and synchronous_commit on) PostgreSQL server with its data on disk.
#pragma once

#include <memory>

#include "bench/xa/accounts.h"
#include "bench/xa/network.h"

namespace vow::bench {

[[nodiscard]] std::unique_ptr<Accounts> accounts_in_postgres(std::size_t threads, Network& network);

}  // namespace vow::bench
