#include "participant-sdk/cpp/messages/validation.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/json/text.h"

namespace vow::sdk {
namespace {

constexpr std::size_t max_topic_bytes = 249;
constexpr std::size_t max_message_key_bytes = 255;
constexpr std::size_t max_message_id_bytes = 36;
constexpr std::size_t max_inbox_key_bytes = 128;
constexpr std::size_t max_message_headers = 64;
constexpr std::size_t max_message_header_name_bytes = 64;
constexpr std::size_t max_message_header_bytes = 8'192;
constexpr std::size_t traceparent_bytes = 55;

bool is_message_name(std::string_view name, std::size_t max_bytes) {
  constexpr std::string_view allowed = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
  return !name.empty() && name.size() <= max_bytes &&
         name.find_first_not_of(allowed) == std::string_view::npos;
}

bool is_valid_utf8(std::string_view text) { return sanitize_utf8(text) == text; }

// Ignores the application's locale.
std::string lower_header_name(std::string name) {
  for (char& c : name) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return name;
}

bool is_reserved_header(std::string_view name) {
  return name == "id" || name == "traceparent" || name == "tx_xid" || name == "tx-xid" ||
         name.starts_with("ce-") || name.starts_with("ce_") || name.starts_with("vow-");
}

std::string check_message_text(std::string_view what, std::string_view text, std::size_t max_bytes) {
  if (text.empty() || text.size() > max_bytes) {
    return fmt::format("the {} must have 1 to {} bytes, not {}", what, max_bytes, text.size());
  }
  if (text.find('\0') != std::string_view::npos || !is_valid_utf8(text)) {
    return fmt::format("the {} must be valid UTF-8 without U+0000", what);
  }
  return {};
}

std::string check_message_header(const std::string& name, std::string_view value) {
  if (!is_message_name(name, max_message_header_name_bytes)) {
    return fmt::format("the header name {} must have 1 to {} letters, digits, dots, hyphens and underscores",
                       quoted(name), max_message_header_name_bytes);
  }
  if (is_reserved_header(name)) return fmt::format("the header name {} is reserved", quoted(name));
  if (!is_printable(value) || !is_valid_utf8(value)) {
    return fmt::format("the header {} must be valid UTF-8 without control characters", quoted(name));
  }
  return {};
}

std::string check_message_headers(const message_headers& headers) {
  if (headers.size() > max_message_headers) {
    return fmt::format("there may be at most {} headers, not {}", max_message_headers, headers.size());
  }

  std::set<std::string> names;
  std::size_t bytes = 0;
  for (const auto& [given_name, value] : headers) {
    const std::string name = lower_header_name(given_name);
    if (std::string reason = check_message_header(name, value); !reason.empty()) return reason;
    const bool is_new = names.insert(name).second;
    if (!is_new) return fmt::format("the header {} occurs twice", quoted(name));
    bytes += name.size() + value.size();
  }

  if (bytes > max_message_header_bytes) {
    return fmt::format("the headers may have at most {} bytes, not {}", max_message_header_bytes, bytes);
  }
  return {};
}

// Replaces each character beyond ASCII with JSON's escape sequence. `text` must be valid UTF-8.
std::string escape_non_ascii(std::string_view text) {
  std::string escaped;
  while (!text.empty()) {
    const auto first = static_cast<unsigned char>(text[0]);
    if (first < 0x80) {
      escaped += text[0];
      text.remove_prefix(1);
      continue;
    }

    const std::size_t size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    std::uint32_t code = first & (0x7fU >> size);
    for (const char c : text.substr(1, size - 1)) code = code << 6 | (static_cast<unsigned char>(c) & 0x3fU);
    text.remove_prefix(size);

    if (code < 0x10000) {
      escaped += fmt::format("\\u{:04x}", code);
    } else {
      escaped +=
          fmt::format("\\u{:04x}\\u{:04x}", 0xd800 + ((code - 0x10000) >> 10), 0xdc00 + (code & 0x3ff));
    }
  }
  return escaped;
}

}  // namespace

std::string check_topic(std::string_view topic) {
  if (topic == "." || topic == "..") return fmt::format("the topic must not be {}", quoted(topic));
  if (is_message_name(topic, max_topic_bytes)) return {};
  return fmt::format("the topic {} must have 1 to {} letters, digits, dots, hyphens and underscores",
                     quoted(topic), max_topic_bytes);
}

std::string check_message(std::string_view topic, std::string_view key, std::string_view payload,
                          const message_headers& headers) {
  if (std::string reason = check_topic(topic); !reason.empty()) return reason;
  if (std::string reason = check_message_text("key", key, max_message_key_bytes); !reason.empty()) {
    return reason;
  }
  if (payload.size() > max_message_payload_bytes) {
    return fmt::format("the payload may have at most {} bytes", max_message_payload_bytes);
  }
  return check_message_headers(headers);
}

std::string check_stored_message(std::string_view id, std::string_view topic, std::string_view key,
                                 std::string_view payload, message_headers headers) {
  // Sinks send the ID and the trace context as headers.
  if (!is_message_name(id, max_message_id_bytes)) {
    return fmt::format("the ID {} must have 1 to {} letters, digits, dots, hyphens and underscores",
                       quoted(id), max_message_id_bytes);
  }

  const auto trace =
      std::ranges::find_if(headers, [](const auto& item) { return item.first == "traceparent"; });
  if (trace != headers.end()) {
    if (!is_message_name(trace->second, traceparent_bytes)) return "the header \"traceparent\" is malformed";
    headers.erase(trace);
  }
  return check_message(topic, key, payload, headers);
}

std::string check_inbox_key(std::string_view consumer, std::string_view id) {
  const std::string reason = check_message_text("consumer", consumer, max_inbox_key_bytes);
  return reason.empty() ? check_message_text("ID", id, max_inbox_key_bytes) : reason;
}

std::string encode_message_headers(const message_headers& headers) {
  std::string object;
  for (const auto& [name, value] : headers)
    json::add_member(object, lower_header_name(name), json::quote(value));
  return escape_non_ascii(object);
}

std::optional<message_headers> parse_message_headers(std::string_view text) {
  if (text.empty()) return message_headers();
  const auto object = json::Text::parse(text);
  if (!object || object->type() != json::Text::Type::object) return std::nullopt;

  message_headers headers;
  for (const auto& [name, value] : object->members()) {
    if (value.type() != json::Text::Type::string) return std::nullopt;
    headers.emplace_back(lower_header_name(name), value.to_string());
  }
  return headers;
}

}  // namespace vow::sdk
