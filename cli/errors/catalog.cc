#include "cli/errors/catalog.h"

#include <Poco/String.h>
#include <fmt/format.h>

namespace vow::cli {

const Explanation* find_explanation(std::string_view code_or_name) {
  const std::string code = Poco::toUpper(std::string(code_or_name));
  for (const Explanation& entry : explanations()) {
    if (entry.code == code || entry.code.substr(4) == code || entry.name == code_or_name) return &entry;
  }
  return nullptr;
}

std::string error_code(txn::Verdict verdict) {
  const std::string code = fmt::format("VOW-20{:02}", static_cast<int>(verdict));
  return find_explanation(code) != nullptr ? code : std::string();
}

}  // namespace vow::cli
