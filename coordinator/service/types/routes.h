// The names under which Delivery handles the branches that Seata's clients register.
#pragma once

#include <algorithm>
#include <cctype>
#include <string>
#include <string_view>

namespace vow::services {

// Stands for any application or any resource in a route.
inline constexpr std::string_view any_route = "*";
// The queue that unserved routes share once there are too many. The name has no slash, so that the grant for
// an application's routes (app:APPLICATION/*) never covers it.
inline constexpr std::string_view overflow_route = "app:(unserved)";

// Returns a resource id for views, metrics and logs, with any password replaced by "***". Some clients use a
// connection string as the id.
[[nodiscard]] inline std::string display_resource(std::string_view resource) {
  std::string text(resource);
  // Redact parameters such as password=VALUE. Routes use the result, so the rest of the id must remain.
  for (std::size_t at = text.find('='); at != text.npos; at = text.find('=', at + 1)) {
    const std::size_t key_size = std::min(at, std::string_view("password").size());
    std::string key = text.substr(at - key_size, key_size);
    for (char& c : key) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    if (key != "password" && !key.ends_with("pwd")) continue;
    // Find the end of the value. It may be quoted, and libpq separates its parameters with spaces.
    const char opening = text[at + 1];
    const std::size_t closing = opening == '{'    ? text.find('}', at)
                                : opening == '\'' ? text.find('\'', at + 2)
                                                  : at;
    // Use three calls of find(), because this runs for each parameter and find_first_of() is many times
    // slower.
    const std::size_t delimiter = std::min({text.find(';'), text.find('&'), text.find('?')});
    const bool has_spaces = delimiter == text.npos || (delimiter > at && text.find(' ') < at);
    text.replace(at + 1, text.find_first_of(has_spaces ? " " : ";&", closing) - at - 1, "***");
  }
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
