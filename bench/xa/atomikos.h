// Runs the same transfers through Atomikos, a transaction manager that is embedded in a Java application.
#pragma once

#include <cstdint>
#include <string>

#include <sys/types.h>

#include "bench/xa/accounts.h"
#include "bench/xa/comparison.h"
#include "common/net/socket.h"
#include "tests/support/temporary_directory.h"

namespace vow::bench {

// A JVM with atomikos/Transfers.java, which is idle between the intervals.
class Atomikos {
 public:
  struct Result {
    std::int64_t transfers = 0;  // including those outside the measured time
    Measured measured;
  };

  Atomikos(const std::string& class_path, const Accounts& from, const Accounts& to, std::size_t threads);
  ~Atomikos();
  Atomikos(const Atomikos&) = delete;
  Atomikos& operator=(const Atomikos&) = delete;

  // If `hot_accounts` is 0, each thread has its own rows.
  [[nodiscard]] Result run(const Interval& interval, std::size_t hot_accounts, std::size_t statements);

 private:
  [[nodiscard]] std::string read_line();

  const testing::TemporaryDirectory log_directory_;
  net::Socket socket_;  // the JVM's standard input and output
  pid_t process_ = 0;
};

}  // namespace vow::bench
