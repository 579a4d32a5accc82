// Parses the calls of a saga definition.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "coordinator/state/saga/definition.h"
#include "coordinator/state/saga/parser/object_reader.h"

namespace vow::sagas {

enum class CallRole : std::uint8_t { step, compensation, on_end };

struct ParsedCall {
  std::string call{};
  Boxed<HttpOptions> options{};
  std::string body{};  // of a step; the body of a compensation is in its options
};

// Parses `source`, the member `name` of the parent: either a call as a string, or the long form of an HTTP
// request, which is normalized to such a string. In a step of a saga as code, query and header values are
// literal.
[[nodiscard]] ParsedCall parse_call(const json::Text& source, ObjectReader& parent, std::string_view name,
                                    CallRole role, bool is_code);

}  // namespace vow::sagas
