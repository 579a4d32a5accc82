#include "common/types/prepared_name.h"

namespace vow::txn {
namespace {

constexpr std::string_view name_prefix = "vow.";
constexpr std::string_view nonce_alphabet = "0123456789abcdefghijklmnopqrstuv";
constexpr std::size_t nonce_digits = 8;  // 5 bits each

}  // namespace

std::string format_prepared_name(std::string_view xid, std::string_view branch, std::uint64_t nonce) {
  std::string text(name_prefix);
  text.append(xid).append(1, '.').append(branch).append(1, '.');
  for (std::size_t i = nonce_digits; i-- > 0;) text += nonce_alphabet[(nonce >> (5 * i)) & 31];
  return text;
}

std::optional<PreparedName> parse_prepared_name(std::string_view name) {
  constexpr std::size_t branch_offset = name_prefix.size() + Xid::text_size + 1;
  constexpr std::size_t min_size = branch_offset + 1 + 1 + nonce_digits;
  if (name.size() < min_size || !name.starts_with(name_prefix)) return std::nullopt;

  // Only the branch has a variable length, so the other parts are found from the two ends.
  const std::size_t nonce_offset = name.size() - nonce_digits;
  const auto xid = parse_xid(name.substr(name_prefix.size(), Xid::text_size));
  const auto branch = BranchName::parse(name.substr(branch_offset, nonce_offset - 1 - branch_offset));
  if (!xid || !branch || name[branch_offset - 1] != '.' || name[nonce_offset - 1] != '.') return std::nullopt;

  std::uint64_t nonce = 0;
  for (const char c : name.substr(nonce_offset)) {
    const std::size_t digit = nonce_alphabet.find(c);
    if (digit == std::string_view::npos) return std::nullopt;
    nonce = nonce << 5 | digit;
  }
  if (nonce == 0) return std::nullopt;
  return PreparedName{*xid, {*branch, Nonce(nonce)}};
}

}  // namespace vow::txn
