#include "coordinator/cli/errors/error.h"

#include <Poco/JSONString.h>
#include <fmt/format.h>

#include "coordinator/common/base/strings.h"

namespace vow::cli {
namespace {

std::string message_of(const Complaint& complaint) {
  std::string text = complaint.what;
  if (!complaint.where.empty()) text += fmt::format(" ({})", complaint.where);
  if (!complaint.why.empty()) text += ": " + complaint.why;
  return text;
}

}  // namespace

std::string to_string(const Complaint& complaint) {
  std::string text = "vow: " + message_of(complaint);
  if (!complaint.todo.empty()) text += "\n  " + complaint.todo;
  if (!complaint.code.empty()) text += fmt::format("\n  See: vow explain {}", complaint.code);
  return text;
}

std::string to_json_line(const Complaint& complaint) {
  const auto quote = [](const std::string& text) {
    return Poco::toJSON(as_utf8(text), Poco::JSON_WRAP_STRINGS);
  };
  return fmt::format(R"({{"code":{},"message":{},"remedy":{}}})", quote(complaint.code),
                     quote(message_of(complaint)), quote(complaint.todo));
}

}  // namespace vow::cli
