// Column-aligned tables and sanitization of terminal output.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace vow::cli {

class Table {
 public:
  explicit Table(std::vector<std::string> headers) : rows_{std::move(headers)} {}
  void row(std::vector<std::string> cells) { rows_.push_back(std::move(cells)); }
  [[nodiscard]] bool is_empty() const { return rows_.size() == 1; }
  // Renders one sanitized line per row. The header is bold if `color` is set.
  [[nodiscard]] std::string text(bool color) const;

 private:
  std::vector<std::vector<std::string>> rows_;
};

// Replaces control characters with spaces, so that text from a participant cannot inject terminal escape
// sequences.
[[nodiscard]] std::string sanitize(std::string_view text);

}  // namespace vow::cli
