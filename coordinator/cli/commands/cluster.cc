// vow cluster members|status|versions|add|promote|remove|transfer-leadership
#include "coordinator/cli/format/cluster.h"

#include <algorithm>
#include <map>
#include <memory>

#include <fmt/format.h>

#include "coordinator/cli/client/ids.h"
#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/cli/format/table.h"

namespace vow::cli {
namespace {

struct ClusterFlags {
  std::string node;
  std::string peer;
  std::string client;
  std::string http;
};

Exit list_members(const Context& context, const ClusterFlags&) {
  const auto cluster = context.client().call_leader("cannot list the members", calls::show_cluster);
  context.print(cluster.json, members_table(cluster.body, context.color));
  return Exit::ok;
}

Exit status(const Context& context, const ClusterFlags&) {
  const auto cluster = context.client().call_leader("cannot show the cluster's status", calls::show_cluster);
  std::string text = members_table(cluster.body, context.color);
  if (!cluster->leader.empty()) {
    const auto leader = std::ranges::find(cluster->members, cluster->leader, &wire::MemberInfo::node);
    text += fmt::format("Leader: {}. Term: {}. Commit index: {}. Snapshot index: {}.\n",
                        leader == cluster->members.end() ? cluster->leader : display_name(*leader),
                        cluster->term, cluster->committed, cluster->snapshot);
  }
  const std::string warnings = cluster_warnings(cluster.body);
  context.print(cluster.json, text + warnings);
  return warnings.empty() ? Exit::ok : Exit::degraded;
}

// Exits with 2 while the members' versions differ, because the newer record format is not in use yet.
Exit versions(const Context& context, const ClusterFlags&) {
  const Client client = context.client();
  const std::string error_prefix = "cannot show the members' versions";
  const auto response = client.call_leader(error_prefix, calls::show_versions);
  std::map<std::string, std::string> names;
  for (const auto cluster = client.call(error_prefix, calls::show_cluster);
       const wire::MemberInfo& member : cluster->members)
    names[member.node] = member.name;
  bool all_equal = true;
  Table table({"NODE", "NAME", "RECORD VERSION"});
  for (const wire::MemberVersion& member : response->members) {
    all_equal = all_equal && member.records == response->members.front().records;
    table.row(
        {member.node, names[member.node], member.records == 0 ? "unknown" : std::to_string(member.records)});
  }
  context.print(
      response.json,
      fmt::format("{}The cluster writes record version {}.\n{}", table.text(context.color), response->records,
                  all_equal ? "" : "The newer version takes effect when all members are upgraded.\n"));
  return all_equal ? Exit::ok : Exit::degraded;
}

std::string checked_address(const char* flag, const std::string& address) {
  if (api::is_address(address)) return address;
  throw CommandFailed({fmt::format("invalid address '{}'", address), flag,
                       "expected a HOST:PORT that other members can reach", "", "VOW-4005"});
}

Exit add(const Context& context, const ClusterFlags& flags) {
  if (!api::is_node(flags.node)) {
    throw CommandFailed({fmt::format("invalid node ID '{}'", flags.node), "",
                         "expected the number that the node generated for its data directory",
                         "A node started with cluster.join logs its ID.", "VOW-4005"});
  }
  auto request = context.admin_request<wire::AddMemberRequest>("add a member");
  request.node = flags.node;
  request.peer = checked_address("--peer", flags.peer);
  request.__set_client(checked_address("--client", flags.client));
  request.__set_http(checked_address("--http", flags.http));
  context.print(
      context.client().call("cannot add node " + flags.node, calls::add_member, request).json,
      fmt::format(
          "Node {0} added as a learner. When it has caught up, run: vow cluster promote {0} --reason ...\n",
          flags.node));
  return Exit::ok;
}

// Prints "Node NAME `result`" on success.
Exit change_member(const Context& context, const ClusterFlags& flags,
                   ApiCall<wire::ChangeMemberRequest, wire::Empty> change, const std::string& action,
                   const char* result) {
  auto request = context.admin_request<wire::ChangeMemberRequest>(action + " a member");
  const Client client = context.client();
  const wire::MemberInfo member = resolve_member(client, flags.node);
  request.node = member.node;
  context.print(
      client.call(fmt::format("cannot {} node {}", action, display_name(member)), change, request).json,
      fmt::format("Node {} {}\n", display_name(member), result));
  return Exit::ok;
}

Exit remove(const Context& context, const ClusterFlags& flags) {
  return change_member(context, flags, calls::remove_member, "remove",
                       "removed. To rejoin, it must start with an empty data directory.");
}

Exit promote(const Context& context, const ClusterFlags& flags) {
  return change_member(context, flags, calls::promote_member, "promote", "promoted to voter.");
}

Exit transfer(const Context& context, const ClusterFlags& flags) {
  return change_member(context, flags, calls::transfer_leadership, "transfer leadership to",
                       "was requested to take over as leader. See: vow cluster status");
}

}  // namespace

void add_cluster(CLI::App& app, Context& context) {
  CLI::App* cluster = add_group(app, "cluster", "Manage cluster membership and leadership");
  const auto flags = std::make_shared<ClusterFlags>();
  const auto add_command = subcommand_adder(*cluster, context, flags);
  const auto with_node = [&](CLI::App* added) {
    added->add_option("node", flags->node, "Node ID or member name")->required()->option_text("NODE");
    return as_admin_action(added, context);
  };

  add_command("members", "List members", "vow cluster members", list_members);
  add_command("status", "Show the leader and member health (exit 2 if degraded)",
              "vow cluster status --endpoints node-a,node-b", status);
  add_command("versions", "Show the record version that each member supports (exit 2 if they differ)",
              "vow cluster versions", versions);
  CLI::App* added = with_node(add_command(
      "add", "Add a node started with cluster.join as a learner",
      "vow cluster add 7315293829 --peer d:7401 --client d:7400 --http d:7480 --reason 'replaces c'", add));
  added->add_option("--peer", flags->peer, "Advertised peer address")->required()->option_text("HOST:PORT");
  added->add_option("--client", flags->client, "Advertised client address")
      ->required()
      ->option_text("HOST:PORT");
  added->add_option("--http", flags->http, "Advertised HTTP address")->required()->option_text("HOST:PORT");
  with_node(add_command("promote", "Promote a learner that has caught up to voter",
                        "vow cluster promote 7315293829 --reason 'replaces c'", promote));
  with_node(add_command("remove", "Remove a member permanently",
                        "vow cluster remove 5512345678 --reason 'disk failed'", remove));
  with_node(add_command("transfer-leadership", "Transfer leadership to a member",
                        "vow cluster transfer-leadership node-b --reason 'maintenance of a'", transfer));
}

}  // namespace vow::cli
