// JSON output.
#pragma once

#include <initializer_list>
#include <string>

#include "common/json/json.h"

namespace vow::cli {

using JsonObject = Poco::JSON::Object;

struct JsonMember {
  const char* key;
  json::Value value;
};

// Returns an object that keeps its members in insertion order.
[[nodiscard]] JsonObject json_object(std::initializer_list<JsonMember> members);
// Returns an array of the strings in a container.
[[nodiscard]] Poco::JSON::Array json_array(const auto& strings) {
  Poco::JSON::Array array;
  for (const std::string& text : strings) array.add(text);
  return array;
}
// Parses an object and keeps the order of its members. Returns null if `text` is not a JSON object.
[[nodiscard]] json::Object parse_json(const std::string& text);

// Formats a value with indentation and a final newline.
[[nodiscard]] std::string pretty(const json::Value& value);

}  // namespace vow::cli
