// A line on standard error that a terminal updates in place, and that a log receives every ten seconds.
#pragma once

#include <chrono>
#include <ostream>
#include <string>

#include "cli/client/context.h"

namespace vow::cli {

class ProgressLine {
 public:
  explicit ProgressLine(const Context& context) : context_(context) {}
  ~ProgressLine() {
    if (context_.is_interactive && !context_.as_json()) context_.err << erase_line << std::flush;
  }
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;

  void show(const std::string& text) {
    const auto now = std::chrono::steady_clock::now();
    if (context_.as_json() || now < next_update_) return;

    if (context_.is_interactive) {
      context_.err << erase_line << text << std::flush;
      next_update_ = now + std::chrono::milliseconds(200);
    } else {
      context_.err << text << "\n" << std::flush;
      next_update_ = now + std::chrono::seconds(10);
    }
  }

 private:
  static constexpr const char* erase_line = "\r\033[K";

  const Context& context_;
  std::chrono::steady_clock::time_point next_update_{};
};

}  // namespace vow::cli
