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
  std::string error{};

  Value convert(const Text& text) {
    if (text.type() == Text::Type::null) return {};
    if (text.type() == Text::Type::boolean) return text.view() == "true";
    if (text.type() == Text::Type::string) return text.to_string();
    if (text.type() == Text::Type::number && text.view() != "-0") {
      if (const auto number = to_integer<Poco::Int64>(text.view())) return *number;
      if (const auto number = to_integer<Poco::UInt64>(text.view())) return *number;
    }
    if (text.type() == Text::Type::number) return Raw{text.compact()};

    if (text.type() == Text::Type::array) {
      Array array = new Poco::JSON::Array;
      for (const Text& element : text.elements()) array->add(convert(element));
      return array;
    }

    Object object = new Poco::JSON::Object(object_options);
    for (const auto& [name, member] : text.members()) {
      // Another parser might keep either value of a duplicate key.
      if (object->has(name)) error = fmt::format("duplicate field {}", vow::quoted(name));
      object->set(name, convert(member));
    }
    return object;
  }
};

}  // namespace

Result<Object, std::string> parse_object(std::string_view text) {
  const auto body = Text::parse_body(text);
  if (!body) return Failure{body.error()};

  Converter converter;
  const Value value = converter.convert(*body);
  if (!converter.error.empty()) return Failure{converter.error};
  return value.extract<Object>();
}

Value to_ordered_value(const Text& text) {
  return Converter{.object_options = Poco::JSON_PRESERVE_KEY_ORDER}.convert(text);
}

std::string print(const Value& value) {
  std::ostringstream text;
  Poco::JSON::Stringifier::stringify(value, text, /*indent=*/0, /*step=*/-1, Poco::JSON_WRAP_STRINGS);
  return text.str();
}

}  // namespace vow::json
