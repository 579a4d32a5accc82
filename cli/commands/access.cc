// vow grant, vow token and vow whoami
#include <algorithm>
#include <limits>
#include <map>
#include <set>

#include <fmt/ranges.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"

namespace vow::cli {
namespace {

struct AccessFlags {
  std::string target;  // the principal, the token's name or ID, or the file of grants
  std::vector<std::string> roles;
  std::vector<std::string> serves;
  std::vector<std::string> uses;
  std::string ttl;
};

std::string grants_table(const Context& context, const std::vector<wire::GrantInfo>& grants) {
  const auto list = [](const std::vector<std::string>& names) {
    return fmt::format("{}", fmt::join(names, ","));
  };
  Table table({"PRINCIPAL", "ROLES", "SERVES", "USES", "SOURCE"});
  for (const wire::GrantInfo& grant : grants) {
    table.row({grant.principal, list(grant.roles), list(grant.serves), list(grant.uses),
               grant.managed ? "file" : ""});
  }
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

void warn_if_managed(const Context& context, const wire::GrantInfo& grant) {
  if (!grant.managed) return;

  context.report(
      {.message = fmt::format("the next `vow grant apply` reverts this change of {}", grant.principal),
       .remedy = "Make the same change in its file, or in the value `grants` of the Helm chart."});
}

// Returns the principal's grant, which is empty if it has none.
wire::GrantInfo current_grant(const Context& context, const std::string& principal) {
  const auto reply = context.client().call("cannot read the grant", calls::list_grants);
  const auto found = std::ranges::find(reply->grants, principal, &wire::GrantInfo::principal);
  return found == reply->grants.end() ? wire::GrantInfo() : *found;
}

// A managed grant stays managed, so that removing it from the file still revokes it.
Exit replace_grant(const Context& context, const AccessFlags& flags, const wire::GrantInfo& current) {
  auto request = context.operator_request<wire::SetGrantRequest>();
  request.principal = flags.target;
  request.roles = flags.roles;
  request.serves = flags.serves;
  request.uses = flags.uses;
  request.managed = current.managed;

  const auto reply = context.client().call("cannot set the grant", calls::set_grant, request);
  context.print(reply.json, fmt::format("Updated the grant of {}.\n", sanitize(flags.target)));
  warn_of_open_hosts(context, flags.target, flags.uses);
  warn_if_managed(context, current);
  return Exit::ok;
}

Exit set_grant(const Context& context, const AccessFlags& flags) {
  return replace_grant(context, flags, current_grant(context, flags.target));
}

Exit add_to_grant(const Context& context, const AccessFlags& flags) {
  const auto merge = [](std::vector<std::string>& names, const std::vector<std::string>& existing) {
    for (const std::string& name : existing) {
      if (std::ranges::count(names, name) == 0) names.push_back(name);
    }
  };

  const wire::GrantInfo current = current_grant(context, flags.target);
  AccessFlags merged = flags;
  merge(merged.roles, current.roles);
  merge(merged.serves, current.serves);
  merge(merged.uses, current.uses);
  return replace_grant(context, merged, current);
}

Exit remove_grant(const Context& context, const AccessFlags& flags) {
  auto request = context.operator_request<wire::RemoveGrantRequest>();
  request.principal = flags.target;
  const wire::GrantInfo current = current_grant(context, flags.target);

  const auto reply = context.client().call("cannot remove the grant", calls::remove_grant, request);
  context.print(reply.json, fmt::format("Removed the grant of {}.\n", sanitize(flags.target)));
  warn_if_managed(context, current);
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

// The requests that set the grants of a file, by principal.
using DeclaredGrants = std::map<std::string, wire::SetGrantRequest>;

CommandFailed invalid_grants_error(const std::string& file, const std::string& cause) {
  return CommandFailed({"cannot apply the grants", file, sanitize(cause),
                        "Nothing was changed. See docs/operate/security/access-control.md for the format.",
                        codes::invalid_arguments});
}

// Validates one entry of the file by the rules of the server. Returns its request, or an error message.
Result<wire::SetGrantRequest, std::string> parse_declared_grant(const std::string& principal,
                                                                const json::Value& entry) {
  if (entry.type() != typeid(json::Object)) return Failure{std::string("expected an object")};
  json::Object fields = entry.extract<json::Object>();
  for (const auto& [name, value] : *fields) {
    if (name != "roles" && name != "serves" && name != "uses")
      return Failure{fmt::format("expected roles, serves or uses, got {}", name)};
  }
  fields->set("principal", principal);
  const std::string text = json::print(fields);

  wire::SetGrantRequest request;
  api::ValidationError error;
  if (!api::from_json(*json::Text::parse_body(text), request, error)) return Failure{error.text()};
  if (!api::is_within_limits({}, request, error)) return Failure{error.text()};
  return request;
}

DeclaredGrants read_declared_grants(const std::string& file) {
  const std::optional<std::string> text = read_input(file);
  if (!text) throw invalid_grants_error(file, "the file cannot be read");

  const auto document = json::parse_object(*text);
  if (!document) throw invalid_grants_error(file, document.error());

  // The member is required, so that an empty input does not revoke every grant.
  const json::Object entries = (*document)->getObject("grants");
  if (entries.isNull() || (*document)->size() != 1)
    throw invalid_grants_error(file, R"(expected an object of the form {"grants": {...}})");

  DeclaredGrants declared;
  for (const auto& [principal, entry] : *entries) {
    const auto request = parse_declared_grant(principal, entry);
    if (!request) throw invalid_grants_error(file, fmt::format("{}: {}", principal, request.error()));
    declared[principal] = *request;
  }
  return declared;
}

bool is_applied(const wire::SetGrantRequest& declared, const std::vector<wire::GrantInfo>& grants) {
  const auto as_set = [](const std::vector<std::string>& names) {
    return std::set<std::string>(names.begin(), names.end());
  };

  const auto grant = std::ranges::find(grants, declared.principal, &wire::GrantInfo::principal);
  return grant != grants.end() && grant->managed && as_set(grant->roles) == as_set(declared.roles) &&
         grant->serves == declared.serves && grant->uses == declared.uses;
}

// Sets the grants that differ from the file, and returns their principals.
std::vector<std::string> set_declared_grants(const Context& context, const DeclaredGrants& declared,
                                             const std::vector<wire::GrantInfo>& current) {
  std::vector<std::string> principals;
  for (const auto& [principal, grant] : declared) {
    warn_of_open_hosts(context, principal, grant.uses);
    if (is_applied(grant, current)) continue;

    wire::SetGrantRequest request = grant;
    request.operator_name = operator_identity();
    request.reason = context.reason;
    request.managed = true;
    (void)context.client().call("cannot set the grant of " + principal, calls::set_grant, request);
    principals.push_back(principal);
  }
  return principals;
}

// Removes the managed grants that the file no longer has, and returns their principals.
std::vector<std::string> remove_undeclared_grants(const Context& context, const DeclaredGrants& declared,
                                                  const std::vector<wire::GrantInfo>& current) {
  std::vector<std::string> principals;
  for (const wire::GrantInfo& grant : current) {
    if (!grant.managed || declared.contains(grant.principal)) continue;

    auto request = context.operator_request<wire::RemoveGrantRequest>();
    request.principal = grant.principal;
    (void)context.client().call("cannot remove the grant of " + grant.principal, calls::remove_grant,
                                request);
    principals.push_back(grant.principal);
  }
  return principals;
}

Exit apply_grants(const Context& context, const AccessFlags& flags) {
  const DeclaredGrants declared = read_declared_grants(flags.target);
  const auto current = context.client().call("cannot list the grants", calls::list_grants);

  const std::vector<std::string> updated = set_declared_grants(context, declared, current->grants);
  const std::vector<std::string> removed = remove_undeclared_grants(context, declared, current->grants);
  const std::size_t unchanged = declared.size() - updated.size();

  std::string text;
  for (const std::string& principal : updated)
    text += fmt::format("Updated the grant of {}.\n", sanitize(principal));
  for (const std::string& principal : removed)
    text += fmt::format("Removed the grant of {}.\n", sanitize(principal));
  text += fmt::format("Grants updated: {}. Removed: {}. Unchanged: {}.\n", updated.size(), removed.size(),
                      unchanged);
  context.print(json_object({{"updated", json::Raw{api::to_json(updated)}},
                             {"removed", json::Raw{api::to_json(removed)}},
                             {"unchanged", unchanged}}),
                text);
  return Exit::ok;
}

Exit create_token(const Context& context, const AccessFlags& flags) {
  auto request = context.operator_request<wire::CreateTokenRequest>();
  request.name = flags.target;
  if (!flags.ttl.empty()) {
    const auto ttl = std::chrono::ceil<std::chrono::seconds>(parse_duration_flag("--ttl", flags.ttl));
    request.ttl_s = static_cast<std::int32_t>(
        std::clamp<std::int64_t>(ttl.count(), 1, std::numeric_limits<std::int32_t>::max()));
  }

  const auto reply = context.client().call("cannot create the token", calls::create_token, request);
  context.print(reply.json, sanitize(reply->secret) + "\n");

  // Standard output has only the secret, so that a script can capture it.
  if (!context.as_json()) {
    const std::string note =
        fmt::format("Created token {0} for {1}. It is shown only once; `vow grant set {1}` gives it rights.",
                    reply->token.id, reply->token.principal);
    context.err << sanitize(note) << "\n";
  }
  return Exit::ok;
}

Exit revoke_token(const Context& context, const AccessFlags& flags) {
  auto request = context.operator_request<wire::RevokeTokenRequest>();
  request.id = flags.target;
  const auto reply = context.client().call("cannot revoke the token", calls::revoke_token, request);
  context.print(reply.json, fmt::format("Revoked token {}.\n", sanitize(flags.target)));
  return Exit::ok;
}

std::string token_expiry_text(std::int64_t expiry_ms, std::int64_t now) {
  if (expiry_ms == 0) return "never";
  if (expiry_ms <= now) return ago(expiry_ms);
  return "in " + humanize_duration(expiry_ms - now);
}

Exit list_tokens(const Context& context, const AccessFlags&) {
  const auto reply = context.client().call("cannot list the tokens", calls::list_tokens);
  const std::int64_t now = now_ms();
  Table table({"ID", "PRINCIPAL", "CREATED", "EXPIRES"});
  for (const wire::TokenInfo& token : reply->tokens) {
    table.row({token.id, token.principal, ago(token.created_ms), token_expiry_text(token.expiry_ms, now)});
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

// Adds the argument that names the target of an admin action.
CLI::App* with_access_target(CLI::App* subcommand, Context& context, AccessFlags& flags, const char* name,
                             const char* help) {
  subcommand->add_option(name, flags.target, help)->required();
  return as_admin_action(subcommand, context);
}

void add_rights_flags(CLI::App& subcommand, AccessFlags& flags) {
  const auto add_list = [&](const char* name, std::vector<std::string>& values, const char* help) {
    subcommand.add_option(name, values, help)->delimiter(',')->allow_extra_args(false)->option_text("LIST");
  };
  add_list("--role", flags.roles, "Roles: participant, initiator, viewer, operator or admin");
  add_list("--serves", flags.serves, "Resources and saga steps that it serves; * ends a prefix");
  add_list("--uses", flags.uses, "Resources, sagas, steps, URLs and locks that it uses; * ends a prefix");
}

void add_grant_commands(CLI::App& app, Context& context, const std::shared_ptr<AccessFlags>& flags) {
  CLI::App* const group = add_group(app, "grant", "Manage the rights of principals");
  const auto add_command = subcommand_adder(*group, context, flags);
  const char* const principal_help = "cert:NAME or token:NAME";

  CLI::App* const set_command = add_command(
      "set", "Replace a principal's rights",
      "vow grant set cert:orders --role initiator,participant --serves orders-db --uses 'stock-*'",
      set_grant);
  with_access_target(set_command, context, *flags, "principal", principal_help);
  add_rights_flags(*set_command, *flags);

  CLI::App* const extend_command = add_command("add", "Add to a principal's rights",
                                               "vow grant add cert:orders --uses payments-db", add_to_grant);
  with_access_target(extend_command, context, *flags, "principal", principal_help);
  add_rights_flags(*extend_command, *flags);

  CLI::App* const remove_command =
      add_command("remove", "Remove all rights of a principal", "vow grant remove cert:orders", remove_grant);
  with_access_target(remove_command, context, *flags, "principal", principal_help);

  CLI::App* const apply_command =
      add_command("apply", "Set the grants of a file, and remove those that only an earlier file had",
                  "vow grant apply grants.json --reason 'release 42'", apply_grants);
  with_access_target(apply_command, context, *flags, "file", "JSON file, or - for standard input");

  add_command("list", "List the grants", "vow grant list", list_grants);
}

void add_token_commands(CLI::App& app, Context& context, const std::shared_ptr<AccessFlags>& flags) {
  CLI::App* const group = add_group(app, "token", "Manage access tokens");
  const auto add_command = subcommand_adder(*group, context, flags);

  CLI::App* const create_command = add_command("create", "Create a token and print it",
                                               "vow token create prometheus --ttl 90d", create_token);
  with_access_target(create_command, context, *flags, "name", "The principal is token:NAME");
  create_command->add_option("--ttl", flags->ttl, "Lifetime (default: unlimited)")->option_text("DURATION");

  CLI::App* const revoke_command =
      add_command("revoke", "Revoke a token", "vow token revoke 9f2c41d07be35a68", revoke_token);
  with_access_target(revoke_command, context, *flags, "id", "ID from `vow token list`");

  add_command("list", "List the tokens, without their secrets", "vow token list", list_tokens);
}

}  // namespace

void add_access_control(CLI::App& app, Context& context) {
  const auto flags = std::make_shared<AccessFlags>();
  add_grant_commands(app, context, flags);
  add_token_commands(app, context, flags);

  add_subcommand(app, context, "whoami", "Show the principal and rights of the current credentials",
                 "vow whoami", [&context] { return show_own_rights(context); });
}

}  // namespace vow::cli
