// JSON texts from elsewhere, and values as JSON text.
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

// Parses `text`, which must be an object; an empty text is an empty object. The error is a sentence. Apart
// from what is not JSON, it refuses a member that is there twice, whole numbers beyond 64 bits, and nesting
// deeper than any request's.
[[nodiscard]] Result<Poco::JSON::Object::Ptr, std::string> parse_object(std::string_view text);
// Likewise, but for any value; none if it is not valid.
[[nodiscard]] std::optional<Poco::Dynamic::Var> parse_value(std::string_view text);

// On one line, without spaces between.
[[nodiscard]] std::string print(const Poco::Dynamic::Var& value);

}  // namespace vow::json
