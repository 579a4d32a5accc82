// Prints the demo's output: numbered sections, a progress line and check results. Thread-safe.
#pragma once

#include <mutex>
#include <string>
#include <vector>

namespace vow::demo {

class Reporter {
 public:
  explicit Reporter(bool is_terminal) : is_terminal_(is_terminal) {}

  void section(const std::string& title);
  void print(const std::string& text);
  // Prints a command that shows more detail.
  void suggest(const std::string& command);
  // Overwrites the progress line. Does nothing unless the output is a terminal.
  void progress(const std::string& text);
  // Prints the result of a check. A failure is recorded and printed with `detail`.
  void expect(bool passed, const std::string& description, const std::string& detail = "");
  [[nodiscard]] const std::vector<std::string>& failures() const { return failures_; }

 private:
  void write_line(const std::string& text);

  const bool is_terminal_;
  std::mutex mutex_;  // guards the members below and standard output
  bool has_progress_line_ = false;
  int sections_ = 0;
  std::vector<std::string> failures_;
};

}  // namespace vow::demo
