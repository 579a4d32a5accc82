// vow grant, vow token and vow whoami
#include <algorithm>
#include <limits>

#include <fmt/ranges.h>

#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/cli/format/table.h"
#include "coordinator/cli/format/time.h"

namespace vow::cli {
namespace {

struct AccessFlags {
  std::string target;  // the principal, or the token's name or ID
  std::vector<std::string> roles, serves, uses;
  std::string ttl;
};

template <class Request>
Request access_request(const Context& context) {
  Request request;
  request.operator_name = operator_identity();
  request.reason = context.reason;
  return request;
}

std::string grants_table(const Context& context, const std::vector<wire::GrantInfo>& grants) {
  const auto list = [](const std::vector<std::string>& names) {
    return fmt::format("{}", fmt::join(names, ","));
  };
  Table table({"PRINCIPAL", "ROLES", "SERVES", "USES"});
  for (const wire::GrantInfo& grant : grants)
    table.row({grant.principal, list(grant.roles), list(grant.serves), list(grant.uses)});
  return table.is_empty() ? "No grants found.\n" : table.text(context.color);
}

// Returns true for a pattern such as "https://api.example*", which also matches "https://api.example.org".
bool ends_inside_host(std::string_view pattern) {
  const std::size_t scheme_end = pattern.find("://");
  if (scheme_end == std::string_view::npos || !pattern.ends_with('*')) return false;

  const std::string_view rest = pattern.substr(scheme_end + 3);
  return rest != "*" && rest.find_first_of("/:?") == std::string_view::npos;
}

void warn_of_open_hosts(const Context& context, const std::string& principal,
                        const std::vector<std::string>& patterns) {
  for (const std::string& pattern : patterns) {
    if (!ends_inside_host(pattern)) continue;

    const std::string prefix = pattern.substr(0, pattern.size() - 1);
    context.report({.message = fmt::format("the pattern {} of {} also matches longer host or service names",
                                           pattern, principal),
                    .remedy = fmt::format("To allow only one, use {}/*.", prefix)});
  }
}

Exit set_grant(const Context& context, const AccessFlags& flags) {
  auto request = access_request<wire::SetGrantRequest>(context);
  request.principal = flags.target;
  request.roles = flags.roles;
  request.serves = flags.serves;
  request.uses = flags.uses;
  const auto reply = context.client().call("cannot set the grant", calls::set_grant, request);
  context.print(reply.json, fmt::format("Updated the grant of {}.\n", sanitize(flags.target)));
  warn_of_open_hosts(context, flags.target, flags.uses);
  return Exit::ok;
}

Exit add_to_grant(const Context& context, const AccessFlags& flags) {
  const auto merge = [](std::vector<std::string>& names, const std::vector<std::string>& existing) {
    for (const std::string& name : existing)
      if (std::ranges::count(names, name) == 0) names.push_back(name);
  };
  AccessFlags merged = flags;
  const auto current = context.client().call("cannot read the grant", calls::list_grants);
  for (const wire::GrantInfo& grant : current->grants) {
    if (grant.principal != flags.target) continue;
    merge(merged.roles, grant.roles);
    merge(merged.serves, grant.serves);
    merge(merged.uses, grant.uses);
  }
  return set_grant(context, merged);
}

Exit remove_grant(const Context& context, const AccessFlags& flags) {
  auto request = access_request<wire::RemoveGrantRequest>(context);
  request.principal = flags.target;
  const auto reply = context.client().call("cannot remove the grant", calls::remove_grant, request);
  context.print(reply.json, fmt::format("Removed the grant of {}.\n", sanitize(flags.target)));
  return Exit::ok;
}

Exit list_grants(const Context& context, const AccessFlags&) {
  const auto reply = context.client().call("cannot list the grants", calls::list_grants);

  std::vector<wire::GrantInfo> rows = reply->grants;
  for (const std::string& principal : reply->admins) {
    wire::GrantInfo& row = rows.emplace_back();
    row.principal = principal;
    row.roles = {"admin (auth.admins)"};
  }
  context.print(reply.json, grants_table(context, rows));

  for (const wire::GrantInfo& grant : reply->grants) warn_of_open_hosts(context, grant.principal, grant.uses);
  return Exit::ok;
}

Exit create_token(const Context& context, const AccessFlags& flags) {
  auto request = access_request<wire::CreateTokenRequest>(context);
  request.name = flags.target;
  if (!flags.ttl.empty()) {
    const auto ttl = std::chrono::ceil<std::chrono::seconds>(parse_duration_flag("--ttl", flags.ttl));
    request.ttl_s = static_cast<std::int32_t>(
        std::clamp<std::int64_t>(ttl.count(), 1, std::numeric_limits<std::int32_t>::max()));
  }
  const auto reply = context.client().call("cannot create the token", calls::create_token, request);
  context.print(reply.json, sanitize(reply->secret) + "\n");
  if (!context.as_json()) {
    context.err
        << sanitize(fmt::format(
               "Created token {0} for {1}. It is shown only once; `vow grant set {1}` gives it rights.",
               reply->token.id, reply->token.principal))
        << "\n";
  }
  return Exit::ok;
}

Exit revoke_token(const Context& context, const AccessFlags& flags) {
  auto request = access_request<wire::RevokeTokenRequest>(context);
  request.id = flags.target;
  const auto reply = context.client().call("cannot revoke the token", calls::revoke_token, request);
  context.print(reply.json, fmt::format("Revoked token {}.\n", sanitize(flags.target)));
  return Exit::ok;
}

Exit list_tokens(const Context& context, const AccessFlags&) {
  const auto reply = context.client().call("cannot list the tokens", calls::list_tokens);
  const std::int64_t now = now_ms();
  Table table({"ID", "PRINCIPAL", "CREATED", "EXPIRES"});
  for (const wire::TokenInfo& token : reply->tokens) {
    table.row({token.id, token.principal, ago(token.created_ms),
               token.expiry_ms == 0     ? "never"
               : token.expiry_ms <= now ? ago(token.expiry_ms)
                                        : "in " + humanize_duration(token.expiry_ms - now)});
  }
  context.print(reply.json, table.is_empty() ? "No tokens found.\n" : table.text(context.color));
  return Exit::ok;
}

Exit show_own_rights(const Context& context) {
  const auto reply = context.client().call("cannot show the principal", calls::show_caller);
  context.print(reply.json, reply->authenticated
                                ? grants_table(context, {reply->grant})
                                : "Authentication is disabled, so every caller has all rights.\n");
  return Exit::ok;
}

}  // namespace

void add_access_control(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<AccessFlags>();
  const auto on = [&](CLI::App* subcommand, const char* name, const char* help) {
    subcommand->add_option(name, flags->target, help)->required();
    return as_admin_action(subcommand, context);
  };
  const char* const principal_help = "cert:NAME or token:NAME";
  const auto grant =
      subcommand_adder(*add_group(app, "grant", "Manage the rights of principals"), context, flags);
  for (CLI::App* const subcommand :
       {grant("set", "Replace a principal's rights",
              "vow grant set cert:orders --role initiator,participant --serves orders-db --uses 'stock-*'",
              set_grant),
        grant("add", "Add to a principal's rights", "vow grant add cert:orders --uses payments-db",
              add_to_grant)}) {
    const auto add_list = [&](const char* name, std::vector<std::string>& values, const char* help) {
      subcommand->add_option(name, values, help)
          ->delimiter(',')
          ->allow_extra_args(false)
          ->option_text("LIST");
    };
    on(subcommand, "principal", principal_help);
    add_list("--role", flags->roles, "Roles: participant, initiator, viewer, operator or admin");
    add_list("--serves", flags->serves, "Resources and saga steps that it serves; * ends a prefix");
    add_list("--uses", flags->uses, "Resources, sagas, steps, URLs and locks that it uses; * ends a prefix");
  }
  on(grant("remove", "Remove all rights of a principal", "vow grant remove cert:orders", remove_grant),
     "principal", principal_help);
  grant("list", "List the grants", "vow grant list", list_grants);

  const auto token = subcommand_adder(*add_group(app, "token", "Manage access tokens"), context, flags);
  on(token("create", "Create a token and print it", "vow token create prometheus --ttl 90d", create_token),
     "name", "The principal is token:NAME")
      ->add_option("--ttl", flags->ttl, "Lifetime (default: unlimited)")
      ->option_text("DURATION");
  on(token("revoke", "Revoke a token", "vow token revoke 9f2c41d07be35a68", revoke_token), "id",
     "ID from `vow token list`");
  token("list", "List the tokens, without their secrets", "vow token list", list_tokens);

  add_subcommand(app, context, "whoami", "Show the principal and rights of the current credentials",
                 "vow whoami", [&context] { return show_own_rights(context); });
}

}  // namespace vow::cli
