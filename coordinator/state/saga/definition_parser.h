// A saga as its caller writes it: a list of steps in JSON.
//
//   { "name": "trip", "timeout": "10m", "input": {"city": "Oslo"},
//     "steps": [
//       { "name": "hotel", "call": "hotels/book", "input": {"city": "$.input.city"} },
//       { "name": "flight", "call": "POST http://flights/book", "compensate": "POST http://flights/cancel" },
//       { "name": "pay", "call": "payments/charge", "input": {"amount": "$.steps.hotel.price"}, "pivot": true },
//       { "name": "mail", "call": "mailer/send" } ] }
//
// A step waits for the one before it. "after" names others in its place; none: []. A step of a service with the SDK, such as
// hotels/book, is undone by the function that the service has registered with it. "compensate": "none" says that a step has
// no effect.
#pragma once

#include <string>
#include <vector>

#include <Poco/JSON/Object.h>

#include "coordinator/common/base/result.h"
#include "coordinator/state/saga/definition.h"

namespace vow::sagas {

// What one saga may hold: its input, and its steps with theirs.
inline constexpr std::size_t list_bytes_max = 256 * 1024;

// Or all mistakes in it, each with its place.
// `owner`: see Definition. With one, there need be no steps.
[[nodiscard]] Result<Definition, std::vector<std::string>> read_list(const Poco::JSON::Object& from,
                                                                     std::uint64_t owner = 0);

}  // namespace vow::sagas
