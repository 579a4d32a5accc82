// vow cluster drain|activate
#include <algorithm>
#include <iterator>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/client/routing.h"
#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"

namespace vow::cli {
namespace {

constexpr const char* cannot_activate = "cannot activate the cluster";

// Returns the resources that have a session. They include the steps and the sagas as code.
std::set<std::string> served_resources(const Client& client) {
  const auto reply = client.call_leader(cannot_activate, calls::list_resources);
  if (!reply->is_leader) {
    throw CommandFailed({cannot_activate, to_string(reply.node),
                         "no leader responded with the served resources", "See `vow cluster status`.",
                         codes::api_not_ready});
  }

  std::set<std::string> names;
  for (const wire::ResourceInfo& resource : reply->resources) {
    if (resource.instances > 0) names.insert(resource.resource);
  }
  return names;
}

void require_resources_of_home(const Context& context, const Client& client) {
  const auto cluster = client.call_leader(cannot_activate, calls::show_cluster);
  if (cluster->home_cluster_id == cluster->cluster_id) return;

  // --cluster names the cluster to activate, so the home is found among all endpoints.
  Context all = context;
  all.cluster.clear();
  const Context home = find_cluster(all, cluster->home_cluster_id,
                                    fmt::format("{} without --force, because its home {} was not found",
                                                cannot_activate, cluster->home_cluster_id));

  std::vector<std::string> missing;
  std::ranges::set_difference(served_resources(home.client()), served_resources(client),
                              std::back_inserter(missing));
  if (missing.empty()) return;
  throw CommandFailed(
      {cannot_activate, "",
       sanitize(fmt::format("these resources and steps are served on its home, but not on it: {}",
                            fmt::join(missing, ", "))),
       "Add the cluster to the endpoints of their services and restart them, or pass --force.",
       codes::resources_not_served});
}

Exit run_drain_command(const Context& context) {
  const auto request = context.admin_request<wire::AdminRequest>("drain a cluster");
  const auto reply = context.client().call("cannot drain the cluster", calls::drain_cluster, request);
  context.print(
      reply.json,
      "The cluster is drained: clients of several clusters place new work elsewhere. Running work continues. "
      "See: vow status\n");
  return Exit::ok;
}

Exit run_activate_command(const Context& context, bool force) {
  const auto request = context.admin_request<wire::AdminRequest>("activate a cluster");
  const Client client = context.client();
  if (!force) require_resources_of_home(context, client);

  const auto reply = client.call(cannot_activate, calls::activate_cluster, request);
  context.print(reply.json, "The cluster is active: clients place new work on it.\n");
  return Exit::ok;
}

}  // namespace

void add_placement(CLI::App& group, Context& context) {
  CLI::App* drain =
      add_subcommand(group, context, "drain", "Stop placing new work on one of several clusters",
                     "vow cluster drain --cluster b --reason 'to be removed'",
                     [&context] { return run_drain_command(context); });
  as_admin_action(drain, context);

  const auto force = std::make_shared<bool>();
  CLI::App* activate =
      add_subcommand(group, context, "activate", "Start placing new work on a drained cluster",
                     "vow cluster activate --cluster b --reason 'more capacity'",
                     [&context, force] { return run_activate_command(context, *force); });
  as_admin_action(activate, context);
  activate->add_flag("--force", *force,
                     "Skip the check that the home's resources and steps are served on this cluster");
}

}  // namespace vow::cli
