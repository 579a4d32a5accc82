#include "examples/order-payment/demo/reporter.h"

#include <cstdio>

#include <fmt/format.h>

namespace vow::demo {

void Reporter::write_line(const std::string& text) {
  const std::lock_guard lock(mutex_);
  if (has_progress_line_) std::fputs("\r\033[K", stdout);
  has_progress_line_ = false;
  std::puts(text.c_str());
  std::fflush(stdout);
}

void Reporter::section(const std::string& title) {
  ++sections_;
  write_line(fmt::format("\n{}. {}", sections_, title));
}

void Reporter::print(const std::string& text) { write_line("   " + text); }
void Reporter::suggest(const std::string& command) { write_line("   see: " + command); }

void Reporter::progress(const std::string& text) {
  if (!is_terminal_) return;
  const std::lock_guard lock(mutex_);
  std::fputs(fmt::format("\r\033[K   {}", text).c_str(), stdout);
  std::fflush(stdout);
  has_progress_line_ = true;
}

void Reporter::expect(bool passed, const std::string& description, const std::string& detail) {
  if (passed) {
    write_line("   ok: " + description);
    return;
  }

  write_line(fmt::format("   FAILED: {}{}", description, detail.empty() ? "" : "; " + detail));
  const std::lock_guard lock(mutex_);
  failures_.push_back(description);
}

}  // namespace vow::demo
