// Database-independent parts of the vow_branch table (vow/record.h).
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "participant-sdk/cpp/databases/sql/dialect.h"

#include "vow/record.h"
#include "vow/sql.h"

namespace vow::sql {

// Throws misuse if the name is malformed. Valid names need no SQL escaping.
void validate_name(const preparation& id);

// Function that runs a statement. Its exceptions propagate to the caller.
using RunFunction = std::function<query_result(const std::string& sql)>;

// Implementation of record::rows for PostgreSQL, MariaDB and MySQL.
class RecordRows final : public record::rows {
 public:
  using AccessFunction = std::function<bool(const row_request& request)>;
  // `table` may be qualified with a schema or database.
  RecordRows(RunFunction run, const Dialect& syntax, std::string table, AccessFunction access = {})
      : run_(std::move(run)), dialect_(syntax), table_(std::move(table)), access_(std::move(access)) {}

  [[nodiscard]] bool add(const record::row& entry) override;
  [[nodiscard]] std::optional<record::row> find(const preparation& id) override;
  void update(const preparation& id, record::state new_state, std::string_view payload) override;
  [[nodiscard]] bool access_row(const row_request& request) override { return access_(request); }

 private:
  const RunFunction run_;
  const Dialect& dialect_;
  const std::string table_;
  const AccessFunction access_;
};

// Returns a condition that matches the query's cluster and xids in any collation. A malformed xid matches no row.
[[nodiscard]] std::string xid_condition(const record::store::finished_query& query);

// Implements record::store::list() and list_finished() for the rows that match `condition`.
[[nodiscard]] std::vector<record::store::row_summary> list_records(const RunFunction& run,
                                                                   const Dialect& syntax,
                                                                   std::string_view condition, bool finished,
                                                                   std::size_t limit);

class Store : public record::store {
 public:
  Store(const Dialect& syntax, std::chrono::milliseconds retention)
      : dialect_(syntax), retention_(retention) {}

  [[nodiscard]] std::vector<row_summary> list(std::size_t limit,
                                              std::optional<std::uint32_t> cluster_id) final;
  [[nodiscard]] std::vector<row_summary> list_finished(const finished_query& query) final;
  [[nodiscard]] bool has_committed_branch(const std::string& xid) final;
  // Examines up to 10,000 rows in the order of the primary key, in which the rows of a cluster are adjacent. The
  // rows of other clusters, which may never expire, therefore cost nothing.
  bool remove_expired(std::uint32_t cluster_id, const saga_filter& finished_sagas) final;

 protected:
  // with_table() calls `use` outside a transaction, possibly more than once. A missing table is a no-op.
  using TableUse = std::function<void(const RunFunction& run)>;
  virtual void with_table(const std::string& operation, const TableUse& use) = 0;

 private:
  struct ExpiryBatch {
    std::string keys;                // a condition that matches the expired rows; empty if there are none
    std::vector<std::string> sagas;  // the xids of old steps whose sagas may still run
    std::string next;                // the xid after which the next batch starts; empty at the cluster's end
  };
  // Examines the cluster's rows after the xid `after`, or else its first rows, without locking them.
  [[nodiscard]] ExpiryBatch find_expired(const RunFunction& run, std::uint32_t cluster_id,
                                         const std::string& after) const;

  const Dialect& dialect_;
  const std::chrono::milliseconds retention_;
  std::mutex expiry_mutex_;                                // held during remove_expired()
  std::map<std::uint32_t, std::string> expiry_positions_;  // the last `next`, by cluster id
};

}  // namespace vow::sql
