// vow cluster init|members|members set|status|versions|finalize|add|transfer-leadership
#include "cli/format/cluster.h"

#include <algorithm>
#include <map>
#include <memory>
#include <thread>

#include <fmt/format.h>
#include <fmt/ostream.h>

#include "cli/client/ids.h"
#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/errors/catalog.h"
#include "cli/format/table.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"

namespace vow::cli {
namespace {

struct ClusterFlags {
  std::string node;
  std::string peer;
  std::string voters;
  std::string standbys;
  std::string wait;
  std::string timeout = "60s";
};

// Returns true for the errors that go away while a cluster starts or elects a leader.
bool is_transient_at_startup(const Diagnostic& error) {
  return error.code == codes::no_node_reachable || error.code == codes::no_response ||
         error.code == find_explanation("not_ready")->code ||
         error.code == find_explanation("not_leader")->code;
}

// Calls `blocked_on` until it returns an empty string, and prints each new reason for waiting. Retries after
// transient errors.
void wait_until_unblocked(const Context& context, std::chrono::milliseconds timeout,
                          const std::string& error_prefix, const std::function<std::string()>& blocked_on) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  std::string previous;
  while (true) {
    std::string reason;
    try {
      reason = blocked_on();
    } catch (const CommandFailed& failed) {
      if (!is_transient_at_startup(failed.diagnostic())) throw;
      reason = failed.diagnostic().cause;
    }
    if (reason.empty()) return;

    if (std::chrono::steady_clock::now() >= deadline) {
      throw CommandFailed(
          {error_prefix, "", "timed out: " + reason,
           "Fix the cause, then repeat the command. See `vow cluster members` and the nodes' /readyz.",
           codes::membership_change_timed_out});
    }
    if (reason != previous && !context.as_json()) fmt::print(context.err, "Waiting: {}\n", sanitize(reason));
    previous = reason;
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
}

// This action has a default reason, like set_members(), because deployment tools run it.
Exit init(const Context& context, const ClusterFlags& flags) {
  const std::string error_prefix = "cannot initialize the cluster";
  const auto request = context.operator_request<wire::AdminRequest>("initialize the cluster");
  const Client client = context.client();

  bool is_accepted = false;
  const auto blocked_on = [&]() -> std::string {
    if (!is_accepted) (void)client.call(error_prefix, calls::init_cluster, request);
    is_accepted = true;

    const auto cluster = client.call_leader(error_prefix, calls::show_cluster);
    if (!cluster->is_leader) return fmt::format("cluster {} exists, but has no leader", cluster->cluster_id);
    context.print(cluster.json, fmt::format("Cluster {} is initialized and has a leader.\n{}",
                                            cluster->cluster_id, members_table(cluster.body, context.color)));
    return {};
  };

  wait_until_unblocked(context, parse_duration_flag("--timeout", flags.timeout), error_prefix, blocked_on);
  return Exit::ok;
}

Exit list_members(const Context& context, const ClusterFlags&) {
  const auto cluster = context.client().call_leader("cannot list the members", calls::show_cluster);
  context.print(cluster.json, members_table(cluster.body, context.color) + declared_members(cluster.body));
  return Exit::ok;
}

Exit status(const Context& context, const ClusterFlags&) {
  const auto cluster = context.client().call_leader("cannot show the cluster's status", calls::show_cluster);
  std::string text = members_table(cluster.body, context.color) + declared_members(cluster.body) +
                     describe_placement(cluster.body);
  if (!cluster->leader.empty()) {
    const auto leader = std::ranges::find(cluster->members, cluster->leader, &wire::MemberInfo::node);
    text += fmt::format("Leader: {}. Term: {}. Commit index: {}. Snapshot index: {}.\n",
                        leader == cluster->members.end() ? cluster->leader : display_name(*leader),
                        cluster->term, cluster->commit_index, cluster->snapshot_index);
  }

  const std::string warnings = cluster_warnings(cluster.body);
  context.print(cluster.json, text + warnings);
  return warnings.empty() ? Exit::ok : Exit::degraded;
}

// Explains the state of an upgrade, from the lowest and the highest version that the members support.
std::string upgrade_state(std::int64_t cluster_version, std::int64_t lowest, std::int64_t highest) {
  if (highest <= cluster_version) {
    return lowest == 0
               ? "Some members have not responded to the leader."
               : "No finalization is pending. A release that supports only older versions cannot run.";
  }

  const std::string next_step =
      lowest == highest
          ? fmt::format("Finalization is pending: `vow cluster finalize` raises the version to {}.", highest)
          : "Upgrade and start all members before you finalize.";
  return fmt::format("Rollback to a release that supports version {} is still possible. {}", cluster_version,
                     next_step);
}

// Exits with 2 while the members' versions differ.
Exit versions(const Context& context, const ClusterFlags&) {
  const Client client = context.client();
  const std::string error_prefix = "cannot show the members' versions";
  const auto response = client.call_leader(error_prefix, calls::show_versions);
  const auto cluster = client.call(error_prefix, calls::show_cluster);
  std::map<std::string, std::string> names;
  for (const wire::MemberInfo& member : cluster->members) names[member.node] = member.name;

  std::int64_t lowest = INT64_MAX;
  std::int64_t highest = 0;
  Table table({"NODE", "NAME", "SUPPORTED VERSION"});
  for (const wire::MemberVersion& member : response->members) {
    lowest = std::min(lowest, member.supported_version);
    highest = std::max(highest, member.supported_version);
    table.row({member.node, names[member.node],
               member.supported_version == 0 ? "unknown" : std::to_string(member.supported_version)});
  }

  context.print(response.json, fmt::format("{}The cluster version is {}.\n{}\n", table.text(context.color),
                                           response->cluster_version,
                                           upgrade_state(response->cluster_version, lowest, highest)));
  return lowest == highest ? Exit::ok : Exit::degraded;
}

Exit finalize(const Context& context, const ClusterFlags&) {
  const auto request =
      context.admin_request<wire::AdminRequest>("finalize an upgrade, which cannot be undone");
  const Client client = context.client();
  (void)client.call("cannot finalize the upgrade", calls::finalize_cluster, request);

  const auto response = client.call_leader("finalized, but cannot show the version", calls::show_versions);
  context.print(
      response.json,
      fmt::format("The cluster version is {}. This cannot be undone: a release that supports only older "
                  "versions can neither run on the data nor restore new backups.\n",
                  response->cluster_version));
  return Exit::ok;
}

std::string checked_address(const char* flag, const std::string& address) {
  if (api::is_address(address)) return address;
  throw CommandFailed({fmt::format("invalid address '{}'", address), flag,
                       "expected a HOST:PORT that other members can reach", "", codes::invalid_arguments});
}

std::vector<std::string> checked_addresses(const char* flag, const std::string& list) {
  std::vector<std::string> addresses;
  if (list.empty()) return addresses;
  for (const std::string_view address : split_at(list, ',')) {
    addresses.push_back(checked_address(flag, std::string(trim_blanks(address))));
  }
  return addresses;
}

// Describes a member that the leader has yet to remove, or returns an empty string.
std::string pending_removal(const wire::ClusterInfo& cluster) {
  if (!cluster.is_leader) return "the cluster has no leader";
  if (cluster.declared.is_changing) return "a membership change is not committed yet";

  for (const wire::MemberInfo& member : cluster.members) {
    const bool is_voter = std::ranges::count(cluster.declared.voters, member.peer) > 0;
    const bool is_standby = std::ranges::count(cluster.declared.standbys, member.peer) > 0;
    if (!is_voter && !is_standby) {
      return fmt::format("node {} at {} has not been removed yet", display_name(member), member.peer);
    }
  }
  return {};
}

Exit set_members(const Context& context, const ClusterFlags& flags) {
  auto request = context.operator_request<wire::SetMembersRequest>("declare the members");
  request.voters = checked_addresses("--voters", flags.voters);
  request.standbys = checked_addresses("--standbys", flags.standbys);
  const auto wait =
      flags.wait.empty() ? std::nullopt : std::optional(parse_duration_flag("--wait", flags.wait));

  const Client client = context.client();
  const auto response = client.call("cannot set the members", calls::set_members, request);
  if (wait) {
    const std::string error_prefix = "the members are declared, but undeclared ones remain";
    wait_until_unblocked(context, *wait, error_prefix, [&] {
      return pending_removal(client.call_leader(error_prefix, calls::show_cluster).body);
    });
  }

  context.print(response.json,
                fmt::format("Declared voters: {}. Declared standbys: {}. {}See: vow cluster members\n",
                            request.voters.size(), request.standbys.size(),
                            wait ? "No undeclared member remains. " : ""));
  return Exit::ok;
}

Exit add(const Context& context, const ClusterFlags& flags) {
  if (!api::is_node(flags.node)) {
    throw CommandFailed({fmt::format("invalid node ID '{}'", flags.node), "",
                         "expected the number that the node generated for its data directory",
                         "An empty node shows its ID in its log and at /readyz.", codes::invalid_arguments});
  }

  auto request = context.admin_request<wire::AddMemberRequest>("add a member");
  request.node = flags.node;
  request.peer = checked_address("--peer", flags.peer);

  const auto reply = context.client().call("cannot add node " + flags.node, calls::add_member, request);
  context.print(
      reply.json,
      fmt::format(
          "Node {} admitted. It takes its declared role when it has caught up. See: vow cluster members\n",
          flags.node));
  return Exit::ok;
}

Exit transfer(const Context& context, const ClusterFlags& flags) {
  auto request = context.admin_request<wire::TransferLeadershipRequest>("transfer leadership to a member");
  const Client client = context.client();
  const wire::MemberInfo member = resolve_member(client, flags.node);
  request.node = member.node;

  const std::string name = display_name(member);
  const auto reply =
      client.call("cannot transfer leadership to node " + name, calls::transfer_leadership, request);
  context.print(reply.json,
                fmt::format("Node {} was requested to take over as leader. See: vow cluster status\n", name));
  return Exit::ok;
}

void add_members(CLI::App& cluster, Context& context, const std::shared_ptr<ClusterFlags>& flags) {
  CLI::App* members = subcommand_adder(cluster, context, flags)(
      "members", "List the actual and the declared members", "vow cluster members", list_members);
  CLI::App* set = subcommand_adder(*members, context, flags)(
      "set", "Declare the peer addresses of all members; the leader adds and removes nodes to match",
      "vow cluster members set --voters a:7401,b:7401,d:7401 --wait 2m", set_members);

  // This callback runs after that of `set`, and must not replace its selection.
  members->callback([&context, flags, set] {
    if (!set->parsed()) context.selected = [&context, flags] { return list_members(context, *flags); };
  });

  as_admin_action(set, context)->get_option("--reason")->description("Reason for the audit log");
  set->add_option("--voters", flags->voters, "Comma-separated peer addresses of the voters")
      ->required()
      ->option_text("LIST");
  set->add_option("--standbys", flags->standbys, "Comma-separated peer addresses of members that do not vote")
      ->option_text("LIST");
  set->add_option("--wait", flags->wait,
                  "Wait this long for the removal of undeclared members, but not for new ones")
      ->option_text("DURATION");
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

  CLI::App* initialize = add_command(
      "init", "Bootstrap a new cluster of empty nodes; to replace a lost one, use `vow backup restore`",
      "vow cluster init --endpoints node-a", init);
  as_admin_action(initialize, context)->get_option("--reason")->description("Reason for the audit log");
  initialize
      ->add_option("--timeout", flags->timeout, "Time to wait for the nodes and for a leader (default: 60s)")
      ->option_text("DURATION");

  add_members(*cluster, context, flags);
  add_placement(*cluster, context);
  add_command("status", "Show the leader and member health (exit 2 if degraded)",
              "vow cluster status --endpoints node-a,node-b", status);

  add_command("versions",
              "Show the cluster version and the state of an upgrade (exit 2 if the members differ)",
              "vow cluster versions", versions);
  as_admin_action(add_command("finalize", "Raise the cluster version after an upgrade; this cannot be undone",
                              "vow cluster finalize --reason 'ran for a week'", finalize),
                  context);

  CLI::App* added =
      with_node(add_command("add", "Admit an empty node at a declared address; needed only without TLS",
                            "vow cluster add 7315293829 --peer d:7401 --reason 'replaces c'", add));
  added->add_option("--peer", flags->peer, "Advertised peer address")->required()->option_text("HOST:PORT");

  with_node(add_command("transfer-leadership", "Transfer leadership to a member",
                        "vow cluster transfer-leadership node-b --reason 'maintenance of a'", transfer));
}

}  // namespace vow::cli
