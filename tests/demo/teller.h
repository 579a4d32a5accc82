// Prints the demo's output: numbered sections, a progress line and check results. Thread-safe.
#pragma once

#include <mutex>
#include <string>
#include <vector>

namespace vow::demo {

class Teller {
 public:
  explicit Teller(bool is_terminal) : is_terminal_(is_terminal) {}

  void chapter(const std::string& title);
  void say(const std::string& text);
  // Prints a command that shows more detail.
  void more(const std::string& command);
  // Overwrites the progress line. Does nothing unless the output is a terminal.
  void going_on(const std::string& text);
  // Prints the result of a check. A failure is recorded and printed with `detail`.
  void expect(bool holds, const std::string& promise, const std::string& otherwise = "");
  [[nodiscard]] const std::vector<std::string>& broken() const { return broken_; }

 private:
  void line(const std::string& text);

  const bool is_terminal_;
  std::mutex mutex_;  // guards the members below and standard output
  bool is_going_on_ = false;
  int chapters_ = 0;
  std::vector<std::string> broken_;
};

}  // namespace vow::demo
