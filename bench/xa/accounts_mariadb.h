// Accounts on a private, durable (innodb_flush_log_at_trx_commit = 1) MariaDB server with its data on disk, or MySQL
// if VOW_MYSQLD is set.
#pragma once

#include <memory>

#include "bench/xa/accounts.h"

namespace vow::bench {

[[nodiscard]] std::unique_ptr<Accounts> accounts_in_mariadb(std::size_t threads);

}  // namespace vow::bench
