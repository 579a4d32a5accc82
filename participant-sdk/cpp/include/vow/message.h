/// @file
/// Messages that are published with a transaction; see resource::publish() and docs/guide/messages.md.
#pragma once

#include <chrono>
#include <string>
#include <utility>
#include <vector>

namespace vow {

/// The names and values of a message's headers.
using message_headers = std::vector<std::pair<std::string, std::string>>;

/// A message, as a sink receives it.
struct message {
  std::string id;             ///< A UUID, which is the same in every delivery.
  std::string topic;          ///< Selects the route.
  std::string key;            ///< Messages with the same topic and key are ordered.
  std::string payload;        ///< Arbitrary bytes.
  message_headers headers{};  ///< With names in lower case; may include `traceparent`.
  std::chrono::system_clock::time_point created_at{};  ///< By the database's clock.
};

}  // namespace vow
