#include "participant-sdk/propagation/context.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "coordinator/common/base/bytes.h"
#include "coordinator/common/base/checksum.h"
#include "coordinator/common/types/branch.h"
#include "coordinator/common/types/xid.h"

namespace vow::sdk {
namespace {

constexpr std::string_view version = "1";
constexpr std::size_t path_digits = 16;
// Exceeds the coordinator's limit per transaction.
constexpr std::size_t branches_max = 1'000;
constexpr std::size_t name_max = 64;

template <class Integer>
bool read(std::string_view text, Integer& into, int base) {
  const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), into, base);
  return !text.empty() && problem == std::errc() && end == text.data() + text.size();
}

// Consumes and returns the text before the next `delimiter`. Returns nullopt if there is no delimiter.
std::optional<std::string_view> take(std::string_view& text, char mark) {
  const std::size_t at = text.find(mark);
  if (at == std::string_view::npos) return std::nullopt;
  const std::string_view taken = text.substr(0, at);
  text.remove_prefix(at + 1);
  return taken;
}

constexpr std::string_view plain = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_:/-";

// Percent-encodes all bytes that are not in `unreserved`.
std::string escaped(std::string_view name) {
  std::string text;
  for (const char c : name) {
    if (plain.find(c) != std::string_view::npos)
      text += c;
    else
      text += fmt::format("%{:02x}", static_cast<unsigned char>(c));
  }
  return text;
}

std::optional<std::string> unescaped(std::string_view text) {
  std::string name;
  for (std::size_t i = 0; i < text.size(); ++i) {
    unsigned char byte = 0;
    if (text[i] != '%') {
      name += text[i];
    } else if (read(text.substr(i + 1, 2), byte, 16) && i + 2 < text.size()) {
      name += static_cast<char>(byte);
      i += 2;
    } else {
      return std::nullopt;
    }
  }
  return name;
}

bool read_work(std::string_view text, Context& into) {
  const auto begun = take(text, '.');
  if (!begun || !read(*begun, into.begun_ms, 10) || into.begun_ms > txn::Xid::begin_ms_max) return false;
  while (!text.empty() || !into.works_in.empty()) {
    const std::size_t comma = text.find(',');
    auto name = unescaped(text.substr(0, comma));
    if (!name || name->empty() || name->size() > name_max || into.works_in.size() == resources_max)
      return false;
    into.works_in.push_back(*std::move(name));
    if (comma == std::string_view::npos) break;
    text.remove_prefix(comma + 1);
  }
  return true;
}

std::string digits_of(std::uint64_t hash, std::size_t size) {
  constexpr std::string_view digits = "0123456789abcdefghijklmnopqrstuv";
  std::string text;
  for (std::size_t i = 0; i < size; ++i, hash >>= 5) text += digits[hash & 31];
  return text;
}

}  // namespace

Path call_path(Path caller, std::uint32_t nth_call) {
  ByteWriter bytes;
  bytes.u64(caller);
  bytes.u32(nth_call);
  return checksum(bytes.view());
}

std::string branch_name(Path made_at, std::string_view resource) {
  return digits_of(checksum(resource, made_at), txn::BranchName::size_max);
}

std::string recorded_branch_name(Path made_at, std::string_view resource, std::uint32_t nth) {
  return '-' + digits_of(checksum(resource, call_path(made_at, nth)), txn::BranchName::size_max - 1);
}

std::string encode(const Context& context) {
  std::string text = fmt::format("{}.{}.{:016x}", version, context.xid, context.path);
  if (context.begun_ms == 0) return text;
  text += fmt::format(".{}.", context.begun_ms);
  for (std::size_t i = 0; i < std::min(context.works_in.size(), resources_max); ++i)
    text += (i == 0 ? "" : ",") + escaped(context.works_in[i]);
  return text;
}

std::optional<Context> parse_context(std::string_view text) {
  if (take(text, '.') != version) return std::nullopt;
  const auto xid = take(text, '.');
  Context context;
  if (!xid || !txn::parse_xid(*xid) || !read(text.substr(0, path_digits), context.path, 16) ||
      text.size() < path_digits)
    return std::nullopt;
  context.xid = *xid;
  text.remove_prefix(path_digits);
  if (!text.empty() && (take(text, '.') != "" || !read_work(text, context))) return std::nullopt;
  return context;
}

bool is_header(std::string_view name, std::string_view wanted) {
  return std::equal(name.begin(), name.end(), wanted.begin(), wanted.end(),
                    [](char a, char b) { return (a >= 'A' && a <= 'Z' ? a - 'A' + 'a' : a) == b; });
}

std::optional<Context> context_of(const headers& request) {
  for (const auto& [name, value] : request) {
    if (is_header(name, context_header)) return parse_context(value);
  }
  return std::nullopt;
}

std::string encode(const std::vector<preparation>& branches) {
  if (branches.empty()) return std::string(version);
  std::string text;
  for (const preparation& one : branches)
    text += fmt::format("{}{}.{}.{}", text.empty() ? "" : ",", version, one.branch, one.nonce);
  return text;
}

std::optional<std::vector<preparation>> parse_branches(std::string_view text, const std::string& xid) {
  std::vector<preparation> branches;
  if (text == version) return branches;
  while (branches.size() < branches_max) {
    const std::size_t comma = text.find(',');
    std::string_view one = text.substr(0, comma);
    if (take(one, '.') != version) return std::nullopt;
    const auto branch = take(one, '.');
    preparation which;
    const bool is_sound = branch && txn::BranchName::from(*branch) && read(one, which.nonce, 10) &&
                          which.nonce <= txn::nonce_max;
    if (!is_sound) return std::nullopt;
    which.xid = xid;
    which.branch = *branch;
    branches.push_back(std::move(which));
    if (comma == std::string_view::npos) return branches;
    text.remove_prefix(comma + 1);
  }
  return std::nullopt;
}

}  // namespace vow::sdk
