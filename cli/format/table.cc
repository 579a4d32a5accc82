#include "cli/format/table.h"

#include <algorithm>

#include "common/base/strings.h"

namespace vow::cli {
namespace {

// Returns the number of UTF-8 code points.
std::size_t display_width(std::string_view text) {
  return static_cast<std::size_t>(
      std::ranges::count_if(text, [](unsigned char c) { return (c & 0xc0) != 0x80; }));
}

}  // namespace

void Table::prepend_column(const std::string& header, const std::string& cell) {
  for (auto& row : rows_) row.insert(row.begin(), &row == &rows_.front() ? header : cell);
}

std::string Table::text(bool color) const {
  std::vector<std::size_t> widths(rows_.front().size());
  for (const auto& row : rows_) {
    for (std::size_t i = 0; i < widths.size(); ++i) widths[i] = std::max(widths[i], display_width(row[i]));
  }

  std::string text;
  for (const auto& row : rows_) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) {
      line += sanitize(row[i]);
      line.append(widths[i] - display_width(row[i]) + 2, ' ');
    }
    line.erase(line.find_last_not_of(' ') + 1);

    const bool is_header = color && &row == &rows_.front();
    text += (is_header ? "\x1b[1m" + line + "\x1b[0m" : line) + "\n";
  }
  return text;
}

}  // namespace vow::cli
