#include "coordinator/cli/errors/catalog.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

namespace vow::cli {
namespace {

std::string code_if_explained(const std::string& code) {
  return find_explanation(code) != nullptr ? code : std::string();
}

bool equals_ignoring_case(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](unsigned char left, unsigned char right) {
    return std::tolower(left) == std::tolower(right);
  });
}

}  // namespace

const Explanation* find_explanation(std::string_view code_or_name) {
  for (const Explanation& entry : explanations()) {
    const bool is_code =
        equals_ignoring_case(entry.code, code_or_name) || entry.code.substr(4) == code_or_name;
    if (is_code || entry.name == code_or_name) return &entry;
  }
  return nullptr;
}

std::string Explanation::full_remedy() const {
  if (!retryable) return std::string(remedy);
  return std::string(remedy) +
         " Run the transaction again only if its initiator received this error with the outcome "
         "`rolled_back`. If it is reported from phase two, recovery or a saga step, do not: Vow retries "
         "automatically.";
}

std::string error_code(txn::Verdict verdict) {
  return code_if_explained(fmt::format("VOW-20{:02}", static_cast<int>(verdict)));
}
std::string error_code(txn::Reason reason) {
  return code_if_explained(fmt::format("VOW-21{:02}", static_cast<int>(reason)));
}
std::string error_code(services::Error::Code api_code) {
  return code_if_explained(fmt::format("VOW-30{:02}", static_cast<int>(api_code)));
}

}  // namespace vow::cli
