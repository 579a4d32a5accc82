#include "participant-sdk/cpp/propagation/uses.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "participant-sdk/cpp/propagation/context.h"

namespace vow::sdk {
namespace {

constexpr std::string_view uses_version = "1";
constexpr std::size_t max_uses = 1'000;
constexpr std::size_t max_holder_bytes = 300;

bool is_plain_in_name(char c) {
  const bool is_alphanumeric = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  return is_alphanumeric || c == '.' || c == '_' || c == '-';
}

bool is_valid_use_name(std::string_view name) {
  for (std::size_t i = 0; i < name.size(); ++i) {
    if (is_plain_in_name(name[i])) continue;

    const std::string_view digits = name.substr(i + 1, 2);
    const bool is_hexadecimal =
        digits.size() == 2 && digits.find_first_not_of("0123456789ABCDEF") == std::string_view::npos;
    if (name[i] != '%' || !is_hexadecimal) return false;
  }
  return !name.empty();
}

std::string encode_use(const Use& use) {
  if (use.kind == Use::Kind::read) return "r";
  if (use.kind == Use::Kind::written) return "w";
  return use.holder.empty() ? "s" : "s:" + use.holder;
}

std::optional<Use> parse_use(std::string_view text) {
  if (text == "r") return Use{Use::Kind::read};
  if (text == "s") return Use{Use::Kind::shared};
  if (text == "w") return Use{Use::Kind::written};

  if (!text.starts_with("s:") || !is_valid_holder(text.substr(2))) return std::nullopt;
  return Use{Use::Kind::shared, std::string(text.substr(2))};
}

std::optional<call_mode> parse_call_mode(std::string_view text) {
  for (const call_mode mode : {call_mode::single, call_mode::shared, call_mode::separate}) {
    if (text == encode(mode)) return mode;
  }
  return std::nullopt;
}

}  // namespace

std::string use_name(std::string_view resource) {
  std::string name;
  for (const char c : resource) {
    if (is_plain_in_name(c)) {
      name += c;
    } else {
      name += fmt::format("%{:02X}", static_cast<unsigned char>(c));
    }
  }
  return name;
}

// A call that continues a shared branch through gRPC lists no holder, but the branch has not moved.
void merge_use(Uses& uses, const std::string& name, const Use& later) {
  Use& earlier = uses[name];
  const bool has_new_holder = later.kind == earlier.kind && !later.holder.empty();
  if (later.kind > earlier.kind || has_new_holder) earlier = later;
}

bool is_valid_holder(std::string_view holder) {
  const auto is_allowed = [](char c) {
    return is_plain_in_name(c) || c == ':' || c == '/' || c == '[' || c == ']';
  };
  return !holder.empty() && holder.size() <= max_holder_bytes && std::ranges::all_of(holder, is_allowed);
}

std::string encode(const Uses& uses) {
  std::string text(uses_version);
  for (const auto& [name, use] : uses) text += fmt::format(",{}={}", name, encode_use(use));
  return text;
}

std::optional<Uses> parse_uses(std::string_view text) {
  const std::vector<std::string_view> parts = split_at(text, ',');
  if (parts.front() != uses_version || parts.size() - 1 > max_uses) return std::nullopt;

  Uses uses;
  for (std::size_t i = 1; i < parts.size(); ++i) {
    const std::vector<std::string_view> sides = split_at(parts[i], '=');
    if (sides.size() != 2 || !is_valid_use_name(sides[0])) return std::nullopt;

    const std::optional<Use> use = parse_use(sides[1]);
    if (!use || !uses.emplace(sides[0], *use).second) return std::nullopt;
  }
  return uses;
}

std::string_view encode(call_mode mode) {
  if (mode == call_mode::shared) return "shared";
  return mode == call_mode::separate ? "separate" : "single";
}

std::optional<CallTerms> find_call_terms(const headers& request) {
  CallTerms terms;
  if (const std::string* const text = find_header(request, calls_header)) {
    terms.mode = parse_call_mode(*text);
    if (!terms.mode) return std::nullopt;
  }

  if (const std::string* const text = find_header(request, resources_header)) {
    std::optional<Uses> uses = parse_uses(*text);
    if (!uses) return std::nullopt;
    terms.uses = *std::move(uses);
  }
  return terms;
}

}  // namespace vow::sdk
