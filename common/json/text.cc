#include "common/json/text.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::json {
namespace {

constexpr std::string_view escape_letters = "\"\\/bfnrt";
constexpr std::string_view escaped_characters = "\"\\/\b\f\n\r\t";

bool is_space(char c) { return c == ' ' || c == '\n' || c == '\r' || c == '\t'; }

std::size_t skip_space(std::string_view text, std::size_t position) {
  while (position < text.size() && is_space(text[position])) ++position;
  return position;
}

// Parses the four hexadecimal digits at the start of `text`.
std::optional<std::uint32_t> parse_code_unit(std::string_view text) {
  std::uint32_t unit = 0;
  if (text.size() < 4 || std::from_chars(text.data(), text.data() + 4, unit, 16).ptr != text.data() + 4)
    return std::nullopt;
  return unit;
}

// Checks the grammar. After a failure, the position is at the offending byte.
class Validator {
 public:
  explicit Validator(std::string_view text) : text_(text) {}

  bool value(std::size_t depth_left) {
    position_ = skip_space(text_, position_);
    if (peek() == '{' || peek() == '[') {
      if (depth_left == 0) return fail("the values are nested too deeply");
      return container(depth_left - 1);
    }
    if (peek() == '"') return string();
    if (peek() == '-' || (peek() >= '0' && peek() <= '9')) return number() || fail("expected a digit");
    return word("true") || word("false") || word("null") || fail("expected a value");
  }

  bool end() {
    position_ = skip_space(text_, position_);
    return position_ == text_.size() || fail("unexpected text after the value");
  }

  [[nodiscard]] std::size_t position() const { return position_; }

  [[nodiscard]] std::string error() const {
    const std::string_view before = text_.substr(0, position_);
    const std::size_t line_start = before.rfind('\n') + 1;  // 0 if there is no line break
    return fmt::format("{} at line {}, column {}", error_, std::ranges::count(before, '\n') + 1,
                       position_ - line_start + 1);
  }

 private:
  [[nodiscard]] char peek() const { return position_ < text_.size() ? text_[position_] : '\0'; }

  bool fail(const char* error) {
    error_ = error;
    return false;
  }

  bool word(std::string_view expected) {
    if (!text_.substr(position_).starts_with(expected)) return false;
    position_ += expected.size();
    return true;
  }

  bool character(char expected) {
    if (peek() != expected) return false;
    ++position_;
    return true;
  }

  bool token(char expected) {
    position_ = skip_space(text_, position_);
    return character(expected);
  }

  bool digits() {
    const std::size_t start = position_;
    while (peek() >= '0' && peek() <= '9') ++position_;
    return position_ > start;
  }

  bool number() {
    character('-');
    if (!character('0') && !digits()) return false;
    if (character('.') && !digits()) return false;

    // The exponent is optional, and so is its sign.
    if (!character('e') && !character('E')) return true;
    if (!character('+')) character('-');
    return digits();
  }

  bool string() {
    ++position_;  // the opening quotation mark
    const std::size_t start = position_;
    bool is_ascii = true;
    for (; peek() != '"'; ++position_) {
      const auto byte = static_cast<unsigned char>(peek());
      if (byte < 0x20)
        return fail(position_ == text_.size() ? "unterminated string" : "control character in a string");
      is_ascii = is_ascii && byte < 0x80;
      if (byte != '\\') continue;

      ++position_;
      const bool is_valid = peek() == 'u' ? parse_code_unit(text_.substr(position_ + 1)).has_value()
                                          : escape_letters.find(peek()) != std::string_view::npos;
      if (!is_valid) return fail("invalid escape sequence");
    }

    const std::string_view content = text_.substr(start, position_ - start);
    if (!is_ascii && sanitize_utf8(content) != content) return fail("invalid UTF-8 in the string that ends");
    return character('"');
  }

  bool container(std::size_t depth_left) {
    const bool is_object = text_[position_] == '{';
    ++position_;
    const char close = is_object ? '}' : ']';
    if (token(close)) return true;

    do {
      if (is_object) {
        position_ = skip_space(text_, position_);
        if (peek() != '"') return fail("expected a member name in double quotes");
        if (!string()) return false;
        if (!token(':')) return fail("expected ':'");
      }
      if (!value(depth_left)) return false;
    } while (token(','));

    return token(close) || fail(is_object ? "expected ',' or '}'" : "expected ',' or ']'");
  }

  std::string_view text_;
  std::size_t position_ = 0;
  const char* error_ = "";
};

// The next two functions return the position after the token or value at `position` of valid JSON.
std::size_t string_end(std::string_view text, std::size_t position) {
  while (true) {
    position = text.find('"', position + 1);
    // The quotation mark is escaped if an odd number of backslashes precedes it.
    const std::size_t backslashes = position - 1 - text.find_last_not_of('\\', position - 1);
    if (backslashes % 2 == 0) return position + 1;
  }
}

std::size_t value_end(std::string_view text, std::size_t position) {
  if (text[position] != '"' && text[position] != '{' && text[position] != '[') {
    // The scalar is inside a container, so a delimiter follows.
    const auto is_delimiter = [](char c) { return c == ',' || c == ']' || c == '}' || is_space(c); };
    while (!is_delimiter(text[position])) ++position;
    return position;
  }

  std::size_t depth = 0;
  do {
    const char c = text[position];
    position = c == '"' ? string_end(text, position) : position + 1;
    if (c == '{' || c == '[') ++depth;
    if (c == '}' || c == ']') --depth;
  } while (depth > 0);
  return position;
}

// Returns the number of bytes that follow the first one in the UTF-8 encoding of the code point.
unsigned trailing_utf8_bytes(std::uint32_t code_point) {
  if (code_point < 0x80) return 0;
  if (code_point < 0x800) return 1;
  if (code_point < 0x10000) return 2;
  return 3;
}

void append_utf8(std::string& out, std::uint32_t code_point) {
  // The prefix of the first byte states the length. Each trailing byte has six bits of the code point.
  constexpr std::uint32_t prefixes[] = {0x00, 0xc0, 0xe0, 0xf0};
  const unsigned trailing = trailing_utf8_bytes(code_point);
  out += static_cast<char>(prefixes[trailing] | (code_point >> (6 * trailing)));
  for (unsigned i = trailing; i-- > 0;) out += static_cast<char>(0x80 | ((code_point >> (6 * i)) & 0x3f));
}

// Consumes the digits of a Unicode escape, and also the next escape if the two form a surrogate pair.
std::uint32_t take_code_point(std::string_view& content) {
  const std::uint32_t unit = parse_code_unit(content).value_or(0);
  content.remove_prefix(4);
  const bool is_surrogate = (unit & 0xf800) == 0xd800;
  if (!is_surrogate) return unit;

  constexpr std::uint32_t replacement_character = 0xfffd;
  const std::uint32_t low = content.starts_with("\\u") ? parse_code_unit(content.substr(2)).value_or(0) : 0;
  const bool is_pair = (unit & 0xfc00) == 0xd800 && (low & 0xfc00) == 0xdc00;
  if (!is_pair) return replacement_character;

  content.remove_prefix(6);
  return 0x10000 + ((unit & 0x3ff) << 10) + (low & 0x3ff);
}

// Decodes the content of a valid string. An unpaired surrogate becomes U+FFFD.
std::string unescape(std::string_view content) {
  std::string out;
  for (std::size_t slash = content.find('\\'); slash != std::string_view::npos; slash = content.find('\\')) {
    out += content.substr(0, slash);
    const char letter = content[slash + 1];
    content.remove_prefix(slash + 2);

    if (letter == 'u') {
      const std::uint32_t code_point = take_code_point(content);
      append_utf8(out, code_point);
    } else {
      out += escaped_characters[escape_letters.find(letter)];
    }
  }

  out += content;
  return out;
}

// The number sign * 0.digits * 10^exponent. The digits have no leading or trailing zeros.
struct Decimal {
  int sign = 0;
  std::int64_t exponent = 0;
  std::string digits{};
};

Decimal to_decimal(std::string_view number) {
  Decimal decimal{.sign = number.starts_with('-') ? -1 : 1};
  if (decimal.sign < 0) number.remove_prefix(1);

  // Parse the exponent. With the sign removed, any other minus belongs to it.
  const std::size_t letter = std::min(number.find_first_of("eE"), number.size());
  constexpr std::int64_t max_exponent = 100'000'000'000'000'000;  // larger exponents saturate
  for (const char c : number.substr(letter)) {
    if (c >= '0' && c <= '9') decimal.exponent = std::min(decimal.exponent * 10 + (c - '0'), max_exponent);
  }
  if (number.find('-') != std::string_view::npos) decimal.exponent = -decimal.exponent;

  // Normalize: move the point before the first significant digit, and drop the zeros at both ends.
  decimal.digits = number.substr(0, letter);
  const std::size_t point = std::min(decimal.digits.find('.'), decimal.digits.size());
  decimal.digits.erase(point, 1);
  const std::size_t first = decimal.digits.find_first_not_of('0');
  if (first == std::string::npos) return {};  // zero
  decimal.exponent += static_cast<std::int64_t>(point) - static_cast<std::int64_t>(first);
  decimal.digits = decimal.digits.substr(first, decimal.digits.find_last_not_of('0') + 1 - first);
  return decimal;
}

std::strong_ordering compare_decimals(const Decimal& a, const Decimal& b) {
  if (a.sign != b.sign) return a.sign <=> b.sign;
  const std::strong_ordering magnitude =
      a.exponent != b.exponent ? a.exponent <=> b.exponent : a.digits <=> b.digits;
  return a.sign < 0 ? 0 <=> magnitude : magnitude;
}

}  // namespace

Result<Text, std::string> Text::parse(std::string_view text, std::size_t max_depth) {
  Validator validator(text);
  const bool has_value = validator.value(max_depth);
  const std::size_t end = validator.position();
  if (!has_value || !validator.end()) return Failure{validator.error()};

  const std::size_t start = skip_space(text, 0);
  return Text(text.substr(start, end - start));
}

Result<Text, std::string> Text::parse_body(std::string_view text) {
  if (skip_space(text, 0) == text.size()) return Text("{}");

  const auto body = parse(text, max_document_depth);
  if (!body) return Failure{"the body is not a valid JSON object: " + body.error()};
  if (body->type() != Type::object)
    return Failure{std::string("the body is JSON, but not an object: expected {\"field\": value, …}")};
  return *body;
}

Text::Type Text::type() const {
  switch (text_.front()) {
    case 'n':
      return Type::null;
    case 't':
    case 'f':
      return Type::boolean;
    case '"':
      return Type::string;
    case '[':
      return Type::array;
    case '{':
      return Type::object;
    default:
      return Type::number;
  }
}

std::string Text::compact() const {
  std::string out;
  std::size_t run_start = 0;  // of the text since the last whitespace
  for (std::size_t position = 0; position < text_.size();) {
    if (text_[position] == '"') {
      position = string_end(text_, position);
    } else if (is_space(text_[position])) {
      out += text_.substr(run_start, position - run_start);
      position = skip_space(text_, position);
      run_start = position;
    } else {
      ++position;
    }
  }
  out += text_.substr(run_start);

  // Callers keep the result, and account only for its size.
  out.shrink_to_fit();
  return out;
}

std::string Text::to_string() const {
  return type() == Type::string ? unescape(text_.substr(1, text_.size() - 2)) : compact();
}

// Calls visit(name, value) for each child of an array or an object. The name of an element is null.
template <class Visit>
void Text::for_each_child(const Visit& visit) const {
  std::size_t position = skip_space(text_, 1);
  const auto next = [&] {
    const std::size_t end = value_end(text_, position);
    const Text value(text_.substr(position, end - position));
    const std::size_t separator = skip_space(text_, end);
    position = skip_space(text_, separator + 1);
    return value;
  };

  // The last byte is the closing bracket.
  while (position + 1 < text_.size()) {
    const Text name = type() == Type::object ? next() : Text();
    const Text child = next();
    visit(name, child);
  }
}

void Text::visit_members(const std::function<void(std::string_view, const Text&)>& visit) const {
  if (type() != Type::object) return;

  for_each_child([&](const Text& name, const Text& value) {
    const std::string_view content = name.text_.substr(1, name.text_.size() - 2);
    if (content.find('\\') == std::string_view::npos) {
      visit(content, value);
    } else {
      visit(unescape(content), value);
    }
  });
}

std::optional<Text> Text::find(std::string_view key) const {
  std::optional<Text> result;
  if (type() == Type::object) {
    visit_members([&](std::string_view name, const Text& value) {
      if (name == key) result = value;
    });
  } else if (const auto wanted = parse_number(key); wanted && type() == Type::array) {
    std::uint64_t index = 0;
    for_each_child([&](const Text&, const Text& value) {
      if (index == *wanted) result = value;
      ++index;
    });
  }
  return result;
}

std::vector<std::pair<std::string, Text>> Text::members() const {
  std::vector<std::pair<std::string, Text>> result;
  visit_members([&](std::string_view name, const Text& value) { result.emplace_back(name, value); });
  return result;
}

std::vector<Text> Text::elements() const {
  std::vector<Text> result;
  if (type() == Type::array) for_each_child([&](const Text&, const Text& value) { result.push_back(value); });
  return result;
}

std::size_t Text::child_count() const {
  std::size_t count = 0;
  if (type() == Type::array || type() == Type::object)
    for_each_child([&](const Text&, const Text&) { ++count; });
  return count;
}

std::partial_ordering compare(const Text& a, const Text& b) {
  if (a.type() != b.type() || a.type() == Text::Type::array || a.type() == Text::Type::object)
    return std::partial_ordering::unordered;
  if (a.type() == Text::Type::number) return compare_decimals(to_decimal(a.view()), to_decimal(b.view()));
  if (a.type() == Text::Type::string) return a.to_string() <=> b.to_string();
  return a.view() == b.view() ? std::partial_ordering::equivalent : std::partial_ordering::unordered;
}

std::string replace_strings(std::string_view text,
                            const std::function<std::optional<std::string>(const Text&)>& replace) {
  std::string out;
  for (std::size_t start = text.find('"'); start != std::string_view::npos; start = text.find('"')) {
    const std::size_t end = string_end(text, start);
    const Text value(text.substr(start, end - start));
    const bool is_name = text.substr(skip_space(text, end)).starts_with(':');
    const std::optional<std::string> replacement = is_name ? std::nullopt : replace(value);

    out += text.substr(0, start);
    out += replacement ? std::string_view(*replacement) : value.view();
    text.remove_prefix(end);
  }
  out += text;
  return out;
}

std::string quote(std::string_view content) {
  std::string out = "\"";
  out.reserve(content.size() + 2);

  const auto is_plain = [](char c) { return c >= 0x20 && c < 0x7f && c != '"' && c != '\\'; };
  const std::string_view plain(content.begin(), std::ranges::find_if_not(content, is_plain));
  out += plain;

  for (const char c : sanitize_utf8(content.substr(plain.size()))) {
    const bool is_control = static_cast<unsigned char>(c) < 0x20 || c == 0x7f;
    if (!is_control && c != '"' && c != '\\') {
      out += c;
    } else if (const std::size_t index = escaped_characters.find(c); index != std::string_view::npos) {
      out += '\\';
      out += escape_letters[index];
    } else {
      out += fmt::format("\\u{:04X}", static_cast<int>(c));
    }
  }
  out += '"';
  return out;
}

std::string value_or_string(std::string_view text) {
  if (text.empty()) return "null";
  const auto value = Text::parse(text);
  return value ? value->compact() : quote(text);
}

void add_member(std::string& object, std::string_view name, std::string_view value) {
  if (object.empty()) {
    object += '{';
  } else {
    object.back() = ',';
  }
  object.append(quote(name)).append(":").append(value).append("}");
}

}  // namespace vow::json
