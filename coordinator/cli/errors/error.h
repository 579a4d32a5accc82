// Errors and exit statuses of the command line.
#pragma once

#include <exception>
#include <string>
#include <utility>

namespace vow::cli {

enum class Exit : int {
  ok = 0,
  error = 1,     // the command or a check failed
  degraded = 2,  // the command succeeded, but found a problem
  unknown = 3,   // the request may have taken effect
};

// The code of the API's `not_found` error.
inline constexpr const char* code_of_not_found = "VOW-3006";

struct Complaint {
  std::string what;
  std::string where{};  // a file and line, variable, flag or address; may be empty
  std::string why{};
  std::string todo{};
  std::string code{};  // from errors/catalog.h; may be empty
};

// Formats the diagnostic as one or more lines, starting with `vow: `.
[[nodiscard]] std::string to_string(const Complaint& complaint);
// Returns one line of JSON with the members `code`, `message` and `remedy`.
[[nodiscard]] std::string to_json_line(const Complaint& complaint);

// Aborts the command. Reported by `run` in command_line.cc.
class CommandFailed : public std::exception {
 public:
  explicit CommandFailed(Complaint complaint, Exit exit = Exit::error)
      : complaint_(std::move(complaint)), exit_(exit), text_(to_string(complaint_)) {}

  [[nodiscard]] const Complaint& complaint() const { return complaint_; }
  [[nodiscard]] Exit exit() const { return exit_; }
  [[nodiscard]] const char* what() const noexcept override { return text_.c_str(); }

 private:
  Complaint complaint_;
  Exit exit_;
  std::string text_;
};

}  // namespace vow::cli
