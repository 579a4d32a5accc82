#include "cli/errors/error.h"

#include <Poco/JSONString.h>
#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::cli {

std::string to_json_line(const Diagnostic& diagnostic) {
  const auto quote = [](const std::string& text) {
    return Poco::toJSON(sanitize_utf8(text), Poco::JSON_WRAP_STRINGS);
  };
  return fmt::format(R"({{"code":{},"message":{},"remedy":{}}})", quote(diagnostic.code),
                     quote(diagnostic.full_message()), quote(diagnostic.remedy));
}

}  // namespace vow::cli
