// Parses a saga definition from JSON. docs/reference/saga-definitions.md describes every member.
//
//   { "name": "trip", "timeout": "72h", "input": {"city": "Oslo"},
//     "steps": [
//       { "name": "hotel", "call": "hotels/book", "input": {"city": "$.input.city"} },
//       { "name": "flight", "call": "POST http://flights/book", "compensate": "POST http://flights/cancel" },
//       { "name": "approval", "when": {"path": "$.steps.hotel.price", "greater_than": 1000},
//         "wait_for": {"signal": "approval", "timeout": "48h", "default": {"approved": false}},
//         "reject_when": {"path": "$.output.approved", "equals": false} },
//       { "name": "pay", "pivot": true, "output": ["id"],
//         "http": {"service": "payments", "method": "POST", "path": "/accounts/{$.input.customer}/charges",
//                  "query": {"currency": "NOK"}, "headers": {"if-match": "{$.input.etag}"},
//                  "body": {"amount": "$.steps.hotel.price"}, "timeout": "10s", "reject_on": [402]} },
//       { "name": "pause", "sleep": "1h" },
//       { "name": "departure", "sleep": {"until": "$.steps.flight.departs_at"} },
//       { "name": "receipt", "value": {"charge": "$.steps.pay.id"} } ],
//     "result": "$.steps.receipt", "on_end": {"service": "shop", "path": "/trips/ended"} }
//
// A step depends on the previous one unless "after" lists other dependencies; [] means none. An SDK step such
// as hotels/book is compensated by the function that its service registered. "compensate" takes the forms of
// "call" and "http", and "none" declares that a step has no effect. "url" can replace "service" and "path".
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "coordinator/state/saga/definition.h"

namespace vow::sagas {

// The treatment of references to the input if the definition has none.
enum class MissingInput : std::uint8_t {
  reject,
  allow,  // for offline validation: the input is given when the saga starts
};

// Returns the validated definition, or its errors with their locations. `input` replaces the member "input".
// An object without "steps", or a JSON string with just the name, denotes a saga as code.
[[nodiscard]] Result<Definition, std::vector<std::string>> parse_definition(
    std::string_view text, std::optional<std::string_view> input = std::nullopt,
    MissingInput missing = MissingInput::reject);

// Parses a step for `position` in a saga as code, and applies validate_step(). The step has the same form as
// in a definition, without "after" and "when".
[[nodiscard]] Result<Step, std::vector<std::string>> parse_step(std::string_view text,
                                                                const Definition& definition,
                                                                std::size_t position);

}  // namespace vow::sagas
