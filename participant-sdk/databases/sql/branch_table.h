// Database-independent parts of the vow_branch table (vow/record.h).
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "participant-sdk/databases/sql/dialect.h"

#include "vow/record.h"
#include "vow/sql.h"

namespace vow::sql {

// Throws misuse if the name is malformed. Valid names need no SQL escaping.
void validate_name(const preparation& id);

// Function that runs a statement. Its exceptions propagate to the caller.
using run_function = std::function<query_result(const std::string& sql)>;

// Implementation of record::rows for PostgreSQL, MariaDB and MySQL.
class record_rows final : public record::rows {
 public:
  using access_function = std::function<bool(const row_request& request)>;
  // `table` may be qualified with a schema or database.
  record_rows(run_function run, const dialect& syntax, std::string table, access_function access = {})
      : run_(std::move(run)), dialect_(syntax), table_(std::move(table)), access_(std::move(access)) {}

  [[nodiscard]] bool add(const record::row& entry) override;
  [[nodiscard]] std::optional<record::row> find(const preparation& id) override;
  void update(const preparation& id, record::state new_state, std::string_view payload) override;
  [[nodiscard]] bool access_row(const row_request& request) override { return access_(request); }

 private:
  const run_function run_;
  const dialect& dialect_;
  const std::string table_;
  const access_function access_;
};

// Implements record::store::list() for the rows that match `condition`.
[[nodiscard]] std::vector<record::store::row_summary> list_records(const run_function& run,
                                                                   const dialect& syntax,
                                                                   std::string_view condition, bool finished,
                                                                   std::size_t limit);

class store : public record::store {
 public:
  store(const dialect& syntax, std::chrono::milliseconds retention)
      : dialect_(syntax), retention_(retention) {}

  [[nodiscard]] std::vector<row_summary> list(bool finished, std::size_t limit) final;
  [[nodiscard]] std::vector<row_summary> list_steps(std::size_t limit) final;
  [[nodiscard]] bool has_committed_branch(const std::string& xid) final;
  [[nodiscard]] std::vector<std::string> list_old_sagas(const std::string& after, std::size_t limit) final;
  void mark_sagas_finished(const std::vector<std::string>& xids) final;
  // Removes up to 10,000 rows. Finds them without locking and then deletes by primary key: a single DELETE
  // along the state index could deadlock with transactions that update a row's state.
  void remove_expired() override;

 protected:
  // with_table() calls `use` outside a transaction, possibly more than once. A missing table is a no-op.
  using table_use = std::function<void(const run_function& run)>;
  virtual void with_table(const std::string& operation, const table_use& use) = 0;

 private:
  // Returns the time before which rows have expired. It is passed as a constant, because calling the clock in
  // a condition would prevent the use of the index.
  [[nodiscard]] std::int64_t retention_cutoff(const run_function& run) const;
  [[nodiscard]] std::string literal(std::string_view text) const;

  const dialect& dialect_;
  const std::chrono::milliseconds retention_;
};

}  // namespace vow::sql
