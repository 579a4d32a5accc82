// Encodes and parses the headers that reveal a second use of a resource (docs/internals/participant-calls.md).
//
//    vow-calls      single, shared or separate
//    vow-resources  1,<name>=r,<name>=s,<name>=s:<holder>,<name>=w or "1" if there are none
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "vow/call.h"

namespace vow::sdk {

// A transaction's use of a resource.
struct Use {
  // In ascending order of precedence.
  enum class Kind : std::uint8_t {
    read,     // or reverted
    shared,   // written or locked in the shared branch
    written,  // or locked, in any other branch
  };
  Kind kind = Kind::read;
  std::string holder{};  // the process that has the shared branch, if it can be reached; see branch/holders.h
  bool operator==(const Use&) const = default;
};

// The keys are results of use_name().
using Uses = std::map<std::string, Use>;

// Returns the name of a resource in `vow-resources`.
[[nodiscard]] std::string use_name(std::string_view resource);
// Records a use, unless the earlier one prevails.
void merge_use(Uses& uses, const std::string& name, const Use& later);
[[nodiscard]] bool is_valid_holder(std::string_view holder);

[[nodiscard]] std::string encode(const Uses& uses);
[[nodiscard]] std::optional<Uses> parse_uses(std::string_view text);
[[nodiscard]] std::string_view encode(call_mode mode);

// The call mode and the earlier uses in a request.
struct CallTerms {
  std::optional<call_mode> mode{};  // unset if the caller is Seata's client, or of release 0.2.0
  Uses uses{};
};
// Returns nullopt if one of the headers is malformed.
[[nodiscard]] std::optional<CallTerms> find_call_terms(const headers& request);

}  // namespace vow::sdk
