// Helpers for parsing and displaying untrusted strings.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace vow {

// Replaces every byte that is not valid UTF-8 with U+FFFD.
[[nodiscard]] std::string sanitize_utf8(std::string_view text);

// Replaces control characters with spaces, so that text from a participant cannot inject terminal escape
// sequences.
[[nodiscard]] std::string sanitize(std::string_view text);

// Encodes every byte except for the unreserved characters of RFC 3986.
[[nodiscard]] std::string percent_encode(std::string_view text);
// Returns whether the path of a URL has a segment "." or "..", even for servers that first decode it twice.
[[nodiscard]] bool climbs(std::string_view url);

// Returns true if `text` has no control characters.
[[nodiscard]] bool is_printable(std::string_view text);

// Quotes `text` for an error message, truncating it and replacing control characters and invalid UTF-8.
// It is an object because, for a function, argument-dependent lookup would prefer std::quoted.
struct Quoter {
  [[nodiscard]] std::string operator()(std::string_view text) const;
};
inline constexpr Quoter quoted;

// Removes leading and trailing spaces and tabs.
[[nodiscard]] std::string_view trim_blanks(std::string_view text);

// Splits `text` at each `separator`. An empty string yields one empty part.
[[nodiscard]] std::vector<std::string_view> split_at(std::string_view text, char separator);

// Parses the whole of `text` as an unsigned 64-bit decimal integer.
[[nodiscard]] std::optional<std::uint64_t> parse_number(std::string_view text);

// Returns the Levenshtein distance.
[[nodiscard]] std::size_t edit_distance(std::string_view a, std::string_view b);

// Returns the entry of `known` that is most similar to `word`, or nullopt if none is close.
[[nodiscard]] std::optional<std::string> closest_match(std::string_view word,
                                                       const std::vector<std::string>& known);

// Formats an error for an unknown name, with a suggestion or the valid choices: `unknown field "nonse"; did
// you mean "nonce"?`
[[nodiscard]] std::string unknown_name_error(std::string_view kind, std::string_view word,
                                             const std::vector<std::string>& known);

}  // namespace vow
