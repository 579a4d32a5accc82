// Accounts on a private, durable (innodb_flush_log_at_trx_commit = 1) MariaDB or MySQL server with its data on disk.
#pragma once

#include <memory>

#include "bench/xa/accounts.h"
#include "bench/xa/network.h"

namespace vow::bench {

[[nodiscard]] std::unique_ptr<Accounts> accounts_in_mariadb(std::size_t threads, Network& network);
// Requires the path of the server in VOW_MYSQLD.
[[nodiscard]] std::unique_ptr<Accounts> accounts_in_mysql(std::size_t threads, Network& network);

}  // namespace vow::bench
