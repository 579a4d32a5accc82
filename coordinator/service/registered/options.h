// The settings of registered transactions. Only the leader uses them.
#pragma once

#include <cstddef>
#include <cstdint>

namespace vow::services {

struct RegisteredOptions {
  // Maximum time for which a branch waits for a locked row.
  std::uint64_t lock_wait_ms = 100;
  // An XA branch that its database does not know is retried for the minimum, and until the window past its
  // deadline.
  std::uint64_t xa_retry_min_ms = 60'000;
  std::uint64_t xa_retry_window_ms = 12 * 3'600'000;
  // Time for which a rollback keeps its rows for other branches, after its AT branches have confirmed.
  std::uint64_t release_rows_after_ms = 1'000;
  // Interval at which pending commands are offered to their fallback routes.
  std::uint64_t reroute_interval_ms = 1'000;
  // Maximum delay of the Finish record of a commit that has only AT branches.
  std::uint64_t finish_delay_ms = 1'000;
  // Undo records must be kept while an uncommitted AT branch is unfinished this long after its deadline.
  std::uint64_t undo_overdue_ms = 24 * 3'600'000;

  std::size_t max_branches = 1'000;
  // With the largest values that thrift/client.thrift accepts, a branch still fits one log entry.
  std::size_t max_rows = 50'000;
  // One record releases all rows of a transaction, and every node applies it in one step.
  std::size_t max_transaction_rows = 50'000;
  std::size_t max_data_bytes = 64u << 10;
  // In the whole cluster. A few records can release all rows, which stalls every node for up to a microsecond
  // per row.
  std::size_t max_locked_rows = 1'000'000;
};

}  // namespace vow::services
