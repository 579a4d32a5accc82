#include "coordinator/cli/errors/catalog.h"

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

std::string Explanation::full_remedy() const {
  if (!retryable) return std::string(remedy);
  return std::string(remedy) +
         " Run the transaction again only if its initiator received this error with the outcome "
         "`rolled_back`. If it is reported from phase two, recovery or a saga step, do not: Vow retries "
         "automatically.";
}

std::string error_code(txn::Verdict verdict) {
  const std::string code = fmt::format("VOW-20{:02}", static_cast<int>(verdict));
  return find_explanation(code) != nullptr ? code : std::string();
}

}  // namespace vow::cli
