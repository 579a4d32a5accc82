// The table vow_branch (vow/record.h), as far as it is the same in all databases.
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

// Throws misuse if the name would have to be quoted: none that a transaction gives has to.
void must_be_sound(const preparation& which);

// Runs a statement. What it throws passes through.
using run_function = std::function<answer(const std::string& sql)>;

// On a server.
class record_rows final : public record::rows {
 public:
  using ask_function = std::function<bool(const row_request& about)>;
  // `table` may include the name of its database.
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

// As record::book::list(), of the rows for which `condition` holds.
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
  // 10,000 rows at most. It finds them without locks, and then removes them by key. If it searched and removed at once, along
  // the index of states, it would meet transactions that change a row's state, and each could wait for the other.
  void clean() override;

 protected:
  // Calls `use` outside of any transaction, perhaps more than once. If there is no table, nothing is done, and nothing thrown.
  using table_use = std::function<void(const run_function& run)>;
  virtual void with_table(const std::string& doing, const table_use& use) = 0;

 private:
  // Before this moment, rows have been kept for long enough. A number, since a clock in a condition would keep a server
  // from using the index.
  [[nodiscard]] std::int64_t retained_since(const run_function& run) const;
  [[nodiscard]] std::string literal(std::string_view text) const;

  const dialect& dialect_;
  const std::chrono::milliseconds retention_;
};

}  // namespace vow::sql
