// Strict parsing of untrusted JSON, and serialization.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <Poco/JSON/Array.h>
#include <Poco/JSON/Object.h>

#include "coordinator/common/base/result.h"

namespace vow::json {

using Value = Poco::Dynamic::Var;
using Object = Poco::JSON::Object::Ptr;
using Array = Poco::JSON::Array::Ptr;

// Parses a JSON object, or returns an error message. Blank input is an empty object. Also rejects duplicate
// keys, integers that exceed 64 bits, and deep nesting.
[[nodiscard]] Result<Poco::JSON::Object::Ptr, std::string> parse_object(std::string_view text);
// Parses any JSON value under the same rules. Returns nullopt if it is invalid.
[[nodiscard]] std::optional<Poco::Dynamic::Var> parse_value(std::string_view text);

// Serializes `value` without whitespace.
[[nodiscard]] std::string print(const Poco::Dynamic::Var& value);

}  // namespace vow::json
