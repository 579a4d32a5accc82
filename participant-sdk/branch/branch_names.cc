// Formats and parses the names under which branches are prepared in databases.
#include <array>

#include "coordinator/common/types/branch.h"
#include "coordinator/common/types/xid.h"

#include "vow/branch.h"
#include "vow/log.h"
#include "vow/outcome.h"
#include "vow/step.h"

namespace vow {
namespace {

constexpr std::string_view prefix = "vow.";
constexpr std::string_view digits = "0123456789abcdefghijklmnopqrstuv";
constexpr std::size_t nonce_digits = 8;  // 5 bits each

}  // namespace

std::string preparation::name() const {
  std::string text = std::string(prefix) + xid + '.' + branch + '.';
  for (std::size_t i = nonce_digits; i-- > 0;) text += digits[nonce >> 5 * i & 31];
  return text;
}

bool preparation::parse(std::string_view name, preparation& out) {
  constexpr std::size_t branch_offset = prefix.size() + txn::Xid::text_size + 1;
  constexpr std::size_t min_size = branch_offset + 1 + 1 + nonce_digits;
  if (name.size() < min_size || !name.starts_with(prefix)) return false;
  const std::string_view xid = name.substr(prefix.size(), txn::Xid::text_size);
  const std::size_t nonce_offset = name.size() - nonce_digits;
  const std::string_view branch = name.substr(branch_offset, nonce_offset - 1 - branch_offset);
  const bool is_valid = name[branch_offset - 1] == '.' && name[nonce_offset - 1] == '.' &&
                        txn::parse_xid(xid).has_value() && txn::BranchName::parse(branch).has_value();
  if (!is_valid) return false;
  std::uint64_t nonce = 0;
  for (const char c : name.substr(nonce_offset)) {
    const std::size_t digit = digits.find(c);
    if (digit == std::string_view::npos) return false;
    nonce = nonce << 5 | digit;
  }
  if (nonce == 0) return false;
  out = {std::string(xid), std::string(branch), nonce};
  return true;
}

std::string_view name(outcome value) {
  return value == outcome::committed     ? "committed"
         : value == outcome::rolled_back ? "rolled back"
                                         : "unknown";
}

std::string_view name(step value) {
  return std::array{"enlist", "prepare", "vote", "commit", "decide", "finish", "acknowledge"}.at(
      static_cast<std::size_t>(value));
}

std::string_view name(log_level level) {
  return std::array{"debug", "info", "warning", "error"}.at(static_cast<std::size_t>(level));
}

}  // namespace vow
