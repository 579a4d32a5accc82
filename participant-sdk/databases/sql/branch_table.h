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
void must_be_sound(const preparation& which);

// Function that runs a statement. Its exceptions propagate to the caller.
using run_function = std::function<answer(const std::string& sql)>;

// Implementation of record::rows for PostgreSQL, MariaDB and MySQL.
class record_rows final : public record::rows {
 public:
  using ask_function = std::function<bool(const row_request& about)>;
  // `table` may be qualified with a schema or database.
  record_rows(run_function run, const dialect& in, std::string table, ask_function ask = {})
      : run_(std::move(run)), in_(in), table_(std::move(table)), ask_(std::move(ask)) {}

  [[nodiscard]] bool add(const record::row& one) override;
  [[nodiscard]] std::optional<record::row> find(const preparation& which) override;
  void change(const preparation& which, record::state to, std::string_view payload) override;
  [[nodiscard]] bool ask(const row_request& about) override { return ask_(about); }

 private:
  const run_function run_;
  const dialect& in_;
  const std::string table_;
  const ask_function ask_;
};

// Implements record::store::list() for the rows that match `condition`.
[[nodiscard]] std::vector<record::book::listed> list_records(const run_function& run, const dialect& in,
                                                             std::string_view condition, bool have_ended,
                                                             std::size_t at_most);

class book : public record::book {
 public:
  book(const dialect& in, std::chrono::milliseconds retention) : dialect_(in), retention_(retention) {}

  [[nodiscard]] std::vector<listed> list(bool have_ended, std::size_t at_most) final;
  [[nodiscard]] bool says_committed(const std::string& xid) final;
  [[nodiscard]] std::vector<std::string> old_sagas(const std::string& after, std::size_t at_most) final;
  void sagas_have_ended(const std::vector<std::string>& xids) final;
  // Removes up to 10,000 rows. Finds them without locking and then deletes by primary key: a single DELETE
  // along the state index could deadlock with transactions that update a row's state.
  void clean() override;

 protected:
  // with_table() calls `use` outside a transaction, possibly more than once. A missing table is a no-op.
  using table_use = std::function<void(const run_function& run)>;
  virtual void with_table(const std::string& doing, const table_use& use) = 0;

 private:
  // Returns the time before which rows have expired. It is passed as a constant, because calling the clock in
  // a condition would prevent the use of the index.
  [[nodiscard]] std::int64_t retained_since(const run_function& run) const;
  [[nodiscard]] std::string literal(std::string_view text) const;

  const dialect& dialect_;
  const std::chrono::milliseconds retention_;
};

}  // namespace vow::sql
