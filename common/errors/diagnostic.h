// An error for display to an operator, from the configuration or the command line.
#pragma once

#include <string>

namespace vow {

struct Diagnostic {
  std::string message;
  std::string location{};  // a file and line, variable, flag or address; may be empty
  std::string cause{};
  std::string remedy{};
  std::string code{};  // from the catalog; may be empty

  // Returns the message with its location and cause.
  [[nodiscard]] std::string full_message() const {
    std::string text = message;
    if (!location.empty()) text += " (" + location + ")";
    if (!cause.empty()) text += ": " + cause;
    return text;
  }
};

// Formats the diagnostic as one or more lines, starting with `vow: `.
[[nodiscard]] inline std::string to_string(const Diagnostic& diagnostic) {
  std::string text = "vow: " + diagnostic.full_message();
  if (!diagnostic.remedy.empty()) text += "\n  " + diagnostic.remedy;
  if (!diagnostic.code.empty()) text += "\n  See: vow explain " + diagnostic.code;
  return text;
}

}  // namespace vow
