#include "coordinator/state/access/grant.h"

#include <algorithm>

#include "common/base/strings.h"

namespace vow::access {
namespace {

// `text` may itself be a pattern. The result is then true if `pattern` matches every name that `text` does.
bool matches(std::string_view pattern, std::string_view text) {
  // A pattern for other names, such as "s*", must not grant these rights by accident.
  for (const char* prefix : {"app:", "hold:", "saga:", "signal:"}) {
    if (text.starts_with(prefix) && pattern != "*" && !pattern.starts_with(prefix)) return false;
  }

  if (!pattern.ends_with('*')) return pattern == text;
  return text.starts_with(pattern.substr(0, pattern.size() - 1));
}

bool any_matches(const std::vector<std::string>& patterns, std::string_view text) {
  return std::any_of(patterns.begin(), patterns.end(),
                     [&](const std::string& pattern) { return matches(pattern, text); });
}

// Returns true if a server may resolve the URL to a path outside its prefix.
bool may_escape_prefix(std::string_view url) {
  const std::string_view path = url.substr(0, url.find('?'));
  constexpr std::string_view sequences[] = {"..", "%2e", "%2E"};
  return std::any_of(std::begin(sequences), std::end(sequences), [&](std::string_view sequence) {
    return path.find(sequence) != std::string_view::npos;
  });
}

}  // namespace

std::string_view name(Role role) {
  constexpr std::string_view names[] = {"participant", "initiator", "viewer", "operator", "admin"};
  return names[static_cast<std::size_t>(role) - 1];
}

std::optional<Role> parse_role(std::string_view text) {
  for (const Role role : all_roles)
    if (name(role) == text) return role;
  return std::nullopt;
}

Roles Grant::effective_roles() const {
  Roles result = roles;
  if ((result & bit(Role::admin)) != 0) result |= bit(Role::operator_role);
  if ((result & bit(Role::operator_role)) != 0) result |= bit(Role::viewer);
  return result;
}

bool Grant::may_serve(std::string_view resource) const {
  return has(Role::participant) && any_matches(serves, resource);
}

bool Grant::may_use(std::string_view used) const {
  return any_matches(uses, used) || any_matches(serves, used);
}

bool Grant::may_call(std::string_view call) const {
  const std::size_t scheme_end = call.find("://");
  if (scheme_end == std::string_view::npos) return may_use(call);

  // An HTTP request is a URL, which may follow a method and a space.
  const std::size_t method_end = call.rfind(' ', scheme_end);
  const std::string_view url = method_end == std::string_view::npos ? call : call.substr(method_end + 1);
  return std::any_of(uses.begin(), uses.end(), [&](const std::string& pattern) {
    if (pattern == "*" || pattern == url) return true;
    // A pattern for other names, such as "h*", must not match URLs by accident.
    return pattern.find("://") != std::string::npos && matches(pattern, url) && !may_escape_prefix(url);
  });
}

bool Grant::serves_any_of(const Grant& initiator) const {
  if (!has(Role::participant)) return false;

  // Two patterns have a name in common if either covers the other, so both directions are checked.
  const auto is_served = [&](const std::string& pattern) { return any_matches(serves, pattern); };
  const auto is_used = [&](const std::string& pattern) { return initiator.may_use(pattern); };
  return std::ranges::any_of(serves, is_used) || std::ranges::any_of(initiator.uses, is_served) ||
         std::ranges::any_of(initiator.serves, is_served);
}

bool Grant::keeps_sessions_of(const Grant& earlier) const {
  const Roles needed = earlier.roles & (bit(Role::participant) | bit(Role::initiator));
  return (roles & needed) == needed &&
         std::all_of(earlier.serves.begin(), earlier.serves.end(),
                     [&](const std::string& pattern) { return any_matches(serves, pattern); });
}

bool is_principal(std::string_view text) {
  const bool has_kind = text.starts_with("cert:") || text.starts_with("token:");
  return has_kind && text.find(':') + 1 < text.size() && is_printable(text);
}

bool is_gateway_principal(std::string_view text) {
  return text == network_principal || (text.starts_with(key_principal_prefix) && is_printable(text));
}

Grant gateway_grant(std::string_view principal) {
  return {.principal = std::string(principal),
          .roles = bit(Role::initiator) | bit(Role::participant),
          .serves = {"*"},
          .uses = {"*"}};
}

bool is_pattern(std::string_view text) {
  return !text.empty() && is_printable(text) && text.find('*') >= text.size() - 1;
}

}  // namespace vow::access
