#include "common/json/json.h"

#include <charconv>
#include <optional>
#include <sstream>

#include <Poco/JSON/Stringifier.h>
#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::json {
namespace {

template <class Integer>
std::optional<Integer> to_integer(std::string_view text) {
  Integer number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

struct Converter {
  int object_options = 0;
  std::size_t max_children = any_size;
  std::string error{};

  Value convert(const Text& text, std::size_t levels) {
    if (text.type() == Text::Type::null) return {};
    if (text.type() == Text::Type::boolean) return text.view() == "true";
    if (text.type() == Text::Type::string) return text.to_string();
    if (text.type() == Text::Type::number && text.view() != "-0") {
      if (const auto number = to_integer<Poco::Int64>(text.view())) return *number;
      if (const auto number = to_integer<Poco::UInt64>(text.view())) return *number;
    }
    if (text.type() == Text::Type::number || levels == 0) return Raw{text.compact()};
    if (max_children != any_size && text.child_count() > max_children) {
      error = fmt::format("{} elements, which exceeds the limit of {}", text.child_count(), max_children);
      return {};
    }

    if (text.type() == Text::Type::array) {
      Array array = new Poco::JSON::Array;
      for (const Text& element : text.elements()) array->add(convert(element, levels - 1));
      return array;
    }

    Object object = new Poco::JSON::Object(object_options);
    for (const auto& [name, member] : text.members()) {
      // Another parser might keep either value of a duplicate key.
      if (object->has(name)) error = fmt::format("duplicate field {}", vow::quoted(name));
      object->set(name, convert(member, levels - 1));
    }
    return object;
  }
};

Result<void, std::string> parse_levels(std::string_view source, std::size_t levels, std::size_t max_children,
                                       Value& to) {
  const auto text = Text::parse(source, max_document_depth);
  if (!text) return Failure{text.error()};

  Converter converter{.max_children = max_children};
  to = converter.convert(*text, levels);
  if (!converter.error.empty()) return Failure{converter.error};
  return {};
}

}  // namespace

Result<Object, std::string> parse_object(std::string_view text, std::size_t levels,
                                         std::size_t max_children) {
  if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) return Object(new Poco::JSON::Object);

  Value value;
  if (const auto parsed = parse_levels(text, levels, max_children, value); !parsed) {
    return Failure{"the body is not a valid JSON object: " + parsed.error()};
  }
  if (value.type() == typeid(Object)) return value.extract<Object>();
  return Failure{std::string("the body is JSON, but not an object: expected {\"field\": value, …}")};
}

Result<void, std::string> expand(const Value& from, Value& to, std::size_t max_children) {
  if (from.type() == typeid(Raw))
    return parse_levels(from.extract<Raw>().text, /*levels=*/1, max_children, to);
  to = from;
  return {};
}

Value to_ordered_value(const Text& text) {
  return Converter{.object_options = Poco::JSON_PRESERVE_KEY_ORDER}.convert(text, max_document_depth);
}

std::string print(const Value& value) {
  std::ostringstream text;
  Poco::JSON::Stringifier::stringify(value, text, /*indent=*/0, /*step=*/-1, Poco::JSON_WRAP_STRINGS);
  return text.str();
}

}  // namespace vow::json
