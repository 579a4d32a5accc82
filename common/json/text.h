// JSON values as text. Nothing is converted, so numbers keep every digit and members keep their order.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/result.h"

namespace vow::json {

inline constexpr std::size_t max_text_depth = 64;
// Allows for a value of `max_text_depth` inside a request or a response.
inline constexpr std::size_t max_document_depth = max_text_depth + 16;

// A valid JSON value. It refers to the parsed text, which must outlive it.
class Text {
 public:
  enum class Type : std::uint8_t { null, boolean, number, string, array, object };

  Text() = default;  // null
  // Checks `text` against RFC 8259. The error gives the line and the column.
  [[nodiscard]] static Result<Text, std::string> parse(std::string_view text,
                                                       std::size_t max_depth = max_text_depth);
  // Parses the body of a request or a response, which must be an object. A blank body is an empty object.
  [[nodiscard]] static Result<Text, std::string> parse_body(std::string_view text);

  [[nodiscard]] Type type() const;
  // Returns the value as it was written.
  [[nodiscard]] std::string_view view() const { return text_; }
  // Returns the value without whitespace between its tokens.
  [[nodiscard]] std::string compact() const;
  // Returns the decoded content of a string, and compact() for other types.
  [[nodiscard]] std::string to_string() const;

  // Returns an object's member of this name, or an array's element at this decimal index. The last duplicate
  // wins.
  [[nodiscard]] std::optional<Text> find(std::string_view key) const;
  // Passes the decoded name and the value of each member of an object to `visit`.
  void visit_members(const std::function<void(std::string_view, const Text&)>& visit) const;
  // Each returns an empty list for a value of another type.
  [[nodiscard]] std::vector<std::pair<std::string, Text>> members() const;
  [[nodiscard]] std::vector<Text> elements() const;
  // Returns the number of members or elements without allocating, or 0 for a value of another type.
  [[nodiscard]] std::size_t child_count() const;

 private:
  friend std::string replace_strings(std::string_view,
                                     const std::function<std::optional<std::string>(const Text&)>&);
  explicit Text(std::string_view text) : text_(text) {}
  template <class Visit>
  void for_each_child(const Visit& visit) const;

  std::string_view text_ = "null";
};

// Compares numbers by their exact decimal value, and strings by code point. Two nulls, and two equal
// booleans, are equivalent. All other pairs are unordered.
[[nodiscard]] std::partial_ordering compare(const Text& a, const Text& b);

// Returns `text`, which must be JSON, with some string values replaced by other JSON. Member names are not
// visited.
std::string replace_strings(std::string_view text,
                            const std::function<std::optional<std::string>(const Text&)>& replace);

// Returns the JSON string with this content. Invalid UTF-8 is replaced.
[[nodiscard]] std::string quote(std::string_view content);

// Returns `text` in compact form if it is JSON, null if it is empty, and otherwise a JSON string that
// contains it.
[[nodiscard]] std::string value_or_string(std::string_view text);

// Appends a member to `object`, which is empty or the result of earlier calls. `value` must be JSON.
void add_member(std::string& object, std::string_view name, std::string_view value);

}  // namespace vow::json
