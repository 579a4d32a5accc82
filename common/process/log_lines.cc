#include "common/process/log_lines.h"

#include <algorithm>
#include <ctime>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/json/json.h"
#include "common/types/xid.h"

namespace vow::server {
namespace {

std::string json_string(std::string_view text) { return json::print(sanitize_utf8(text)); }

// Returns the first word for which `matches` is true, or an empty string.
std::string_view find_word(std::string_view text, bool (*matches)(std::string_view)) {
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of(" \n\"'`()[]{},;=\\"), text.size());
    std::string_view word = text.substr(0, end);
    while (word.ends_with(':') || word.ends_with('.')) word.remove_suffix(1);
    if (matches(word)) return word;
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return {};
}

bool is_code_word(std::string_view word) {
  return word.size() == 8 && word.starts_with("VOW-") && parse_number(word.substr(4)).has_value();
}
bool is_xid_word(std::string_view word) { return txn::parse_xid(word).has_value(); }
bool is_principal_word(std::string_view word) {
  return word.starts_with("cert:") || word.starts_with("token:");
}

// Returns null unless the message is an entry of the audit log.
json::Object parse_audit_entry(std::string_view message) {
  if (!message.starts_with(audit_prefix)) return {};
  const auto parsed = json::parse_object(sanitize_utf8(message.substr(audit_prefix.size())));
  return parsed ? *parsed : json::Object();
}

}  // namespace

std::string escape_control_chars(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    // Some terminals also interpret the C1 controls U+0080 to U+009F, which are two bytes in UTF-8.
    const bool is_c1_control =
        byte == 0xc2 && i + 1 < text.size() && static_cast<unsigned char>(text[i + 1]) < 0xa0;

    if (byte == '\n') {
      out += "\\n";
    } else if (is_c1_control) {
      ++i;
      out += fmt::format("\\x{:02x}", static_cast<unsigned char>(text[i]));
    } else if (byte < 0x20 || byte == 0x7f) {
      out += fmt::format("\\x{:02x}", byte);
    } else {
      out += text[i];
    }
  }
  return out;
}

std::string json_log_line(std::uint64_t time_ms, LogLevel level, std::string_view message,
                          std::uint32_t cluster_id, std::uint64_t node) {
  const json::Object audit = parse_audit_entry(message);
  std::string line = fmt::format(R"({{"time":"{:%Y-%m-%dT%H:%M:%S}.{:03}Z","level":"{}","message":{})",
                                 fmt::gmtime(static_cast<std::time_t>(time_ms / 1'000)), time_ms % 1'000,
                                 name(level), json_string(audit.isNull() ? message : "audit"));

  const auto add = [&line](const char* key, std::string_view value) {
    if (!value.empty()) line += fmt::format(R"(,"{}":{})", key, json_string(value));
  };

  // Ids are strings, because many parsers round large numbers.
  if (cluster_id != 0) add("cluster", std::to_string(cluster_id));
  if (node != 0) add("node", std::to_string(node));
  add("code", find_word(message, is_code_word));
  add("xid", find_word(message, is_xid_word));

  if (audit.isNull()) {
    add("principal", find_word(message, is_principal_word));
  } else {
    // The caller chooses parts of the entry, and must not be able to attribute it to another principal.
    add("principal", audit->optValue<std::string>("principal", ""));
    line += R"(,"audit":)" + json::print(audit);
  }
  return line + '}';
}

bool RepeatLimiter::admit(LogLevel level, std::string_view message) {
  constexpr std::size_t max_tracked_messages = 1'000;
  if (message.starts_with(audit_prefix)) return true;
  Message key(level, message);
  if (counts_.size() >= max_tracked_messages && !counts_.contains(key)) return true;

  std::uint64_t& count = counts_[std::move(key)];
  ++count;
  return count <= max_repetitions;
}

std::vector<RepeatLimiter::Message> RepeatLimiter::advance(std::uint64_t now_ms) {
  std::vector<Message> summaries;
  if (now_ms < interval_end_ms_) return summaries;
  interval_end_ms_ = now_ms + interval_ms;

  for (const auto& [message, count] : std::exchange(counts_, {})) {
    if (count <= max_repetitions) continue;
    summaries.emplace_back(message.first, fmt::format("{} ({} repetitions suppressed)", message.second,
                                                      count - max_repetitions));
  }
  return summaries;
}

}  // namespace vow::server
