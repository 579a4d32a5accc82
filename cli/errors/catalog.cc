#include "cli/errors/catalog.h"

#include <Poco/String.h>
#include <fmt/format.h>

namespace vow::cli {
namespace {

std::string canonical_error_code(std::string_view text) {
  const std::string code = Poco::toUpper(std::string(text));
  return code.starts_with("VOW-") ? code : "VOW-" + code;
}

}  // namespace

const Explanation* find_explanation(std::string_view code_or_name) {
  const std::string code = canonical_error_code(code_or_name);
  for (const Explanation& entry : explanations()) {
    if (entry.code == code || entry.name == code_or_name) return &entry;
  }
  return nullptr;
}

const RetiredCode* find_retired_code(std::string_view code) {
  const std::string canonical = canonical_error_code(code);
  for (const RetiredCode& retired : retired_codes()) {
    if (retired.code == canonical) return &retired;
  }
  return nullptr;
}

std::string error_code(txn::Verdict verdict) {
  const std::string code = fmt::format("VOW-20{:02}", static_cast<int>(verdict));
  return find_explanation(code) != nullptr ? code : std::string();
}

}  // namespace vow::cli
