#include "common/base/strings.h"

#include <algorithm>
#include <charconv>
#include <numeric>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace vow {
namespace {

std::string percent_decode(std::string_view encoded) {
  std::string decoded;
  for (std::size_t i = 0; i < encoded.size(); ++i) {
    const char* const digits = encoded.data() + i + 1;
    unsigned byte = 0;
    const bool is_escape = encoded[i] == '%' && i + 2 < encoded.size() &&
                           std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2;
    if (is_escape) {
      decoded += static_cast<char>(byte);
      i += 2;
    } else {
      decoded += encoded[i];
    }
  }
  return decoded;
}

constexpr std::string_view replacement = "\xef\xbf\xbd";

// Returns the length of a multibyte UTF-8 sequence from its first byte, or 0 if no sequence starts with it.
std::size_t utf8_declared_size(unsigned char first) {
  if (first >= 0xc2 && first <= 0xdf) return 2;
  if (first >= 0xe0 && first <= 0xef) return 3;
  if (first >= 0xf0 && first <= 0xf4) return 4;
  return 0;
}

// Returns the length of the first UTF-8 sequence in `text`, or 0 if it is invalid.
std::size_t utf8_size(std::string_view text) {
  const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
  const unsigned char first = byte(0);
  if (first < 0x80) return 1;

  const std::size_t size = utf8_declared_size(first);
  if (size == 0 || text.size() < size) return 0;
  for (std::size_t i = 1; i < size; ++i) {
    if ((byte(i) & 0xc0) != 0x80) return 0;
  }

  // Reject overlong forms, surrogates, and code points above U+10FFFF.
  const bool is_invalid = (first == 0xe0 && byte(1) < 0xa0) || (first == 0xed && byte(1) > 0x9f) ||
                          (first == 0xf0 && byte(1) < 0x90) || (first == 0xf4 && byte(1) > 0x8f);
  return is_invalid ? 0 : size;
}

}  // namespace

std::string sanitize_utf8(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const std::size_t size = utf8_size(text);
    out += size == 0 ? replacement : text.substr(0, size);
    text.remove_prefix(std::max<std::size_t>(size, 1));
  }
  return out;
}

std::string sanitize(std::string_view text) {
  std::string clean(text);
  std::ranges::replace_if(clean, [](unsigned char c) { return c < 0x20 || c == 0x7f; }, ' ');
  return clean;
}

std::string percent_encode(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const bool is_unreserved = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                               c == '-' || c == '.' || c == '_' || c == '~';
    out += is_unreserved ? std::string(1, c) : fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return out;
}

bool is_printable(std::string_view text) {
  return std::none_of(text.begin(), text.end(),
                      [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; });
}

std::string Quoter::operator()(std::string_view text) const {
  constexpr std::size_t max_length = 60;
  const bool is_truncated = text.size() > max_length;
  std::string prefix(text.substr(0, max_length));
  for (char& c : prefix) {
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) c = '?';
  }
  return fmt::format("\"{}{}\"", sanitize_utf8(prefix), is_truncated ? "…" : "");
}

std::string_view trim_blanks(std::string_view text) {
  const std::size_t from = text.find_first_not_of(" \t");
  if (from == std::string_view::npos) return {};
  return text.substr(from, text.find_last_not_of(" \t") - from + 1);
}

std::vector<std::string_view> split_at(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  while (true) {
    const std::size_t end = text.find(separator);
    parts.push_back(text.substr(0, end));
    if (end == std::string_view::npos) return parts;
    text.remove_prefix(end + 1);
  }
}

std::optional<std::uint64_t> parse_number(std::string_view text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
  // After step i, row[j] is the distance between the first i characters of `a` and the first j of `b`.
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});

  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::size_t diagonal = row[0];
    row[0] = i;
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t replaced = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      const std::size_t deleted = row[j] + 1;
      const std::size_t inserted = row[j - 1] + 1;
      diagonal = row[j];
      row[j] = std::min({deleted, inserted, replaced});
    }
  }
  return row.back();
}

std::optional<std::string> closest_match(std::string_view word, const std::vector<std::string>& known) {
  constexpr std::size_t max_word_size = 64;  // longer input is not a typo
  if (word.size() > max_word_size) return std::nullopt;

  // Allow one edit for every three characters, or at least two, but never one for each of the candidate's.
  std::optional<std::string> best;
  std::size_t best_edits = std::max<std::size_t>(2, word.size() / 3) + 1;
  for (const std::string& candidate : known) {
    const std::size_t edits = edit_distance(word, candidate);
    if (edits >= best_edits || edits >= candidate.size()) continue;
    best_edits = edits;
    best = candidate;
  }
  return best;
}

std::string unknown_name_error(std::string_view kind, std::string_view word,
                               const std::vector<std::string>& known) {
  const std::string prefix = fmt::format("unknown {} {}", kind, quoted(word));
  if (const auto suggestion = closest_match(word, known)) {
    return fmt::format("{}; did you mean \"{}\"?", prefix, *suggestion);
  }
  if (known.empty()) return fmt::format("{}; none is expected here", prefix);
  return fmt::format("{}; expected one of: {}", prefix, fmt::join(known, ", "));
}

// A proxy and the server behind it may each decode the path, take a backslash for a slash, or drop
// ";parameters".
bool climbs(std::string_view url) {
  std::string path = percent_decode(percent_decode(url.substr(0, url.find('?'))));
  std::ranges::replace(path, '\\', '/');
  return std::ranges::any_of(split_at(path, '/'), [](std::string_view segment) {
    const std::string_view base = trim_blanks(segment.substr(0, segment.find(';')));
    return base == "." || base == "..";
  });
}

}  // namespace vow
