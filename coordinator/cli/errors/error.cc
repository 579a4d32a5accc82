#include "coordinator/cli/errors/error.h"

#include <Poco/JSONString.h>
#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::cli {
namespace {

std::string full_message(const Diagnostic& diagnostic) {
  std::string text = diagnostic.message;
  if (!diagnostic.location.empty()) text += fmt::format(" ({})", diagnostic.location);
  if (!diagnostic.cause.empty()) text += ": " + diagnostic.cause;
  return text;
}

}  // namespace

std::string to_string(const Diagnostic& diagnostic) {
  std::string text = "vow: " + full_message(diagnostic);
  if (!diagnostic.remedy.empty()) text += "\n  " + diagnostic.remedy;
  if (!diagnostic.code.empty()) text += fmt::format("\n  See: vow explain {}", diagnostic.code);
  return text;
}

std::string to_json_line(const Diagnostic& diagnostic) {
  const auto quote = [](const std::string& text) {
    return Poco::toJSON(sanitize_utf8(text), Poco::JSON_WRAP_STRINGS);
  };
  return fmt::format(R"({{"code":{},"message":{},"remedy":{}}})", quote(diagnostic.code),
                     quote(full_message(diagnostic)), quote(diagnostic.remedy));
}

}  // namespace vow::cli
