// The rules for valid messages, and the stored form of their headers (docs/internals/participant-messages.md). Each
// check returns the reason why its arguments are invalid, or an empty string.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "vow/resource.h"

namespace vow::sdk {

inline constexpr std::size_t max_message_payload_bytes = std::size_t{512} * 1024;

[[nodiscard]] std::string check_topic(std::string_view topic);
// Checks the arguments of publish().
[[nodiscard]] std::string check_message(std::string_view topic, std::string_view key,
                                        std::string_view payload, const message_headers& headers);
// Checks a row of the outbox, which plain SQL may have inserted. It has an ID, and may have a `traceparent`.
[[nodiscard]] std::string check_stored_message(std::string_view id, std::string_view topic,
                                               std::string_view key, std::string_view payload,
                                               message_headers headers);
// Checks the arguments of once().
[[nodiscard]] std::string check_inbox_key(std::string_view consumer, std::string_view id);

// Returns a JSON object in ASCII with the names in lower case, or an empty string if there are no headers.
[[nodiscard]] std::string encode_message_headers(const message_headers& headers);
// Returns the headers with their names in lower case, or nullopt unless `text` is empty or an object of
// strings.
[[nodiscard]] std::optional<message_headers> parse_message_headers(std::string_view text);

}  // namespace vow::sdk
