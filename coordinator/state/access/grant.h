// The rights of a principal: roles, and patterns for the names that it serves and uses.
//
// A pattern is a name, or a prefix followed by "*". Resources, saga steps, sagas, locks and the URLs of HTTP
// steps share one namespace.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace vow::access {

// The values are stored in records (Grant in thrift/records.thrift).
enum class Role : std::uint8_t { participant = 1, initiator = 2, viewer = 3, operator_role = 4, admin = 5 };
inline constexpr Role all_roles[] = {Role::participant, Role::initiator, Role::viewer, Role::operator_role,
                                     Role::admin};
[[nodiscard]] std::string_view name(Role role);
[[nodiscard]] std::optional<Role> parse_role(std::string_view text);

// A set of roles, with one bit for each.
using Roles = std::uint32_t;
[[nodiscard]] constexpr Roles bit(Role role) { return Roles{1} << static_cast<int>(role); }

struct Grant {
  std::string principal;  // "cert:orders" or "token:ci"
  Roles roles = 0;
  std::vector<std::string> serves{};
  std::vector<std::string> uses{};
  bool is_managed = false;  // by `vow grant apply`; does not affect the rights

  // Returns `roles` and the roles that they imply: an admin is an operator, and an operator is a viewer.
  [[nodiscard]] Roles effective_roles() const;
  [[nodiscard]] bool has(Role role) const { return (effective_roles() & bit(role)) != 0; }
  // Returns true if the principal is a participant for this resource or saga step.
  [[nodiscard]] bool may_serve(std::string_view resource) const;
  // Returns true if the principal's transactions, sagas and leases may use the name. Served names are
  // included.
  [[nodiscard]] bool may_use(std::string_view used) const;
  // The same for the call or compensation of a saga step, which is a step name or an HTTP request.
  [[nodiscard]] bool may_call(std::string_view call) const;
  // Returns true if the principal is a participant for some name that `initiator` may use.
  [[nodiscard]] bool serves_any_of(const Grant& initiator) const;
  // Returns true if a session that was opened under `earlier` is also permitted by this grant.
  [[nodiscard]] bool keeps_sessions_of(const Grant& earlier) const;

  bool operator==(const Grant&) const = default;
};

// Returns true if `text` is "cert:" or "token:", followed by a name.
[[nodiscard]] bool is_principal(std::string_view text);
// The Seata listener admits clients by its own settings: as "key:ACCESS_KEY", or by their network.
inline constexpr std::string_view key_principal_prefix = "key:", network_principal = "network:seata";
[[nodiscard]] bool is_gateway_principal(std::string_view text);
// Returns the fixed rights of such a principal. It can exercise them only through the listener.
[[nodiscard]] Grant gateway_grant(std::string_view principal);
// Returns true if `text` is printable and has "*" at most as its last character.
[[nodiscard]] bool is_pattern(std::string_view text);

}  // namespace vow::access
