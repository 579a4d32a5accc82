// Column-aligned tables.
#pragma once

#include <string>
#include <vector>

namespace vow::cli {

class Table {
 public:
  explicit Table(std::vector<std::string> headers) : rows_{std::move(headers)} {}
  Table(std::vector<std::string> headers, std::string if_empty)
      : rows_{std::move(headers)}, if_empty_(std::move(if_empty)) {}
  void row(std::vector<std::string> cells) { rows_.push_back(std::move(cells)); }
  // Adds the rows of a table with the same columns.
  void append(const Table& other) { rows_.insert(rows_.end(), other.rows_.begin() + 1, other.rows_.end()); }
  // Adds a first column that has `cell` in every row.
  void prepend_column(const std::string& header, const std::string& cell);
  [[nodiscard]] bool is_empty() const { return rows_.size() == 1; }
  // Returns the text that a listing shows instead of this table if it has no rows.
  [[nodiscard]] const std::string& if_empty() const { return if_empty_; }
  // Renders one sanitized line per row. The header is bold if `color` is set.
  [[nodiscard]] std::string text(bool color) const;

 private:
  std::vector<std::vector<std::string>> rows_;
  std::string if_empty_;
};

}  // namespace vow::cli
