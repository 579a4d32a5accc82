// Parses a saga definition from JSON:
//
//   { "name": "trip", "timeout": "10m", "input": {"city": "Oslo"},
//     "steps": [
//       { "name": "hotel", "call": "hotels/book", "input": {"city": "$.input.city"} },
//       { "name": "flight", "call": "POST http://flights/book", "compensate": "POST http://flights/cancel" },
//       { "name": "pay", "call": "payments/charge", "input": {"amount": "$.steps.hotel.price"}, "pivot": true },
//       { "name": "mail", "call": "mailer/send" } ] }
//
// A step depends on the previous one unless "after" lists other dependencies; [] means none. An SDK step such
// as hotels/book is compensated by the function that its service registered. "compensate": "none" declares
// that a step has no effect.
#pragma once

#include <string>
#include <vector>

#include <Poco/JSON/Object.h>

#include "coordinator/common/base/result.h"
#include "coordinator/state/saga/definition.h"

namespace vow::sagas {

// Limit on the size of a definition, including its inputs.
inline constexpr std::size_t max_definition_bytes = std::size_t{256} * 1024;

// Returns the validated definition, or its errors with their locations. `owner` sets Definition::owner; a
// saga with an owner starts without steps.
[[nodiscard]] Result<Definition, std::vector<std::string>> parse_definition(const Poco::JSON::Object& source,
                                                                            std::uint64_t owner = 0);

}  // namespace vow::sagas
