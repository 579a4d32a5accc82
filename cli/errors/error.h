// Errors and exit statuses of the command line.
#pragma once

#include <exception>
#include <string>
#include <utility>

#include "common/errors/codes.h"  // IWYU pragma: export
#include "common/errors/diagnostic.h"

namespace vow::cli {

enum class Exit : int {
  ok = 0,
  error = 1,     // the command or a check failed
  degraded = 2,  // the command succeeded, but found a problem
  unknown = 3,   // the request may have taken effect
};

// Returns one line of JSON with the members `code`, `message` and `remedy`.
[[nodiscard]] std::string to_json_line(const Diagnostic& diagnostic);

// Aborts the command. Reported by `run` in command_line.cc.
class CommandFailed : public std::exception {
 public:
  explicit CommandFailed(Diagnostic diagnostic, Exit exit = Exit::error)
      : diagnostic_(std::move(diagnostic)), exit_(exit), text_(to_string(diagnostic_)) {}

  [[nodiscard]] const Diagnostic& diagnostic() const { return diagnostic_; }
  [[nodiscard]] Exit exit() const { return exit_; }
  [[nodiscard]] const char* what() const noexcept override { return text_.c_str(); }

 private:
  Diagnostic diagnostic_;
  Exit exit_;
  std::string text_;
};

}  // namespace vow::cli
