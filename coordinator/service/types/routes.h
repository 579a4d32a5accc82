// The names under which Delivery handles the branches that Seata's clients register.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

namespace vow::services {

// Stands for any application or any resource in a route.
inline constexpr std::string_view any_route = "*";
// The queue that unserved routes share once there are too many. The name has no slash, so that the grant for
// an application's routes (app:APPLICATION/*) never covers it.
inline constexpr std::string_view overflow_route = "app:(unserved)";

// Returns true if the text ends with "password" or "pwd", in any case.
[[nodiscard]] inline bool ends_with_password_key(std::string_view text) {
  const auto is_same_letter = [](char c, char lower) { return c == lower || c == lower - 'a' + 'A'; };
  const auto ends_with = [&](std::string_view key) {
    return text.size() >= key.size() &&
           std::equal(text.end() - key.size(), text.end(), key.begin(), is_same_letter);
  };
  return ends_with("password") || ends_with("pwd");
}

// Replaces the values of parameters such as password=VALUE. Clients choose the ids, so this takes linear time.
[[nodiscard]] inline std::string redact_password_parameters(std::string_view id) {
  std::string text;  // replaces the first `copied` bytes
  std::size_t copied = 0;
  bool is_after_delimiter = false;
  bool is_after_space = false;

  for (std::size_t at = 0; at < id.size(); ++at) {
    const char c = id[at];
    if (c == ';' || c == '&' || c == '?') is_after_delimiter = true;
    if (c == ' ') is_after_space = true;
    if (c != '=' || !ends_with_password_key(id.substr(0, at))) continue;

    // Find the end of the value. It may be quoted, and libpq separates its parameters with spaces. The value
    // ends at a space or a delimiter, so the rest of the id is searched for a delimiter at most once.
    const std::string_view value = id.substr(at + 1);
    const std::size_t closing = value.starts_with('{')    ? value.find('}')
                                : value.starts_with('\'') ? value.find('\'', 1)
                                                          : 0;
    const bool has_spaces =
        !is_after_delimiter && (is_after_space || value.find_first_of(";&?") == value.npos);
    const std::size_t size = std::min(value.find_first_of(has_spaces ? " " : ";&", closing), value.size());

    text.append(id.substr(copied, at + 1 - copied)).append("***");
    at += size;
    copied = at + 1;
  }

  text.append(id.substr(copied));
  return text;
}

// Returns a resource id for views, metrics and logs, with any password replaced by "***". Some clients use a
// connection string as the id. Routes use the result, so the rest of the id must remain.
[[nodiscard]] inline std::string display_resource(std::string_view resource) {
  std::string text = redact_password_parameters(resource);

  // Redact a password before "@". The forms are scheme://user:password@host,
  // jdbc:oracle:thin:user/password@host and user:password@tcp(host).
  const std::size_t tcp = text.find("@tcp("), first_at = text.find('@');
  if (first_at == text.npos) return text;
  // Take the last "@" before the path, because the password may contain "@".
  const std::size_t end = tcp != text.npos ? tcp : text.rfind('@', text.find_first_of("/;?", first_at));
  const std::size_t scheme_end = text.find("://");
  const bool is_url = scheme_end < end && tcp == text.npos;
  if (is_url && text.find_first_of("/;?", scheme_end + 3) < end) return text;
  const std::size_t separator =
      is_url ? text.find(':', scheme_end + 3) : text.find(text.starts_with("jdbc:") ? '/' : ':');
  if (separator < end) text.replace(separator + 1, end - separator - 1, "***");
  return text;
}

// Returns the Delivery resource of the sessions of an application that serve a resource. The prefix keeps
// these sessions from receiving native commands. A slash in the application would let a client claim the
// route of another resource.
[[nodiscard]] inline std::string route_name(std::string_view application, std::string_view resource) {
  std::string route = std::string("app:").append(application);
  std::ranges::replace(route, '/', '_');
  return route.append("/").append(display_resource(resource));
}

}  // namespace vow::services
