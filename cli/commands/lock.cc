// vow lock list|run|revoke
#include <memory>
#include <thread>

#include <fmt/ostream.h>

#include "cli/client/routing.h"
#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/commands/lock_run.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"

#include "vow/client.h"

namespace vow::cli {
namespace {

// EX_TEMPFAIL from sysexits.h and the next code. Few commands use these themselves.
constexpr auto exit_lock_busy = static_cast<Exit>(75);
constexpr auto exit_lock_lost = static_cast<Exit>(76);

struct LockFlags {
  std::string name;
  std::string wait;
  std::string lease = "10s";
  std::string note;
  bool shared = false;
  std::int32_t limit = 100;
  std::int64_t token = 0;
};

std::vector<std::string> lock_row(const std::string& name, const wire::LockRequestInfo& request) {
  const bool is_held = request.token != 0;
  std::string note = request.note;
  if (!request.xid.empty()) note = "transaction " + request.xid + " " + note;
  if (!request.revoked.empty()) note = "revoked by " + request.revoked;

  return {name,
          fmt::format("{}{}", is_held ? "held" : "waiting", request.shared ? ", shared" : ""),
          (request.owner.empty() ? "" : request.owner + " in ") + request.process,
          ago(request.request_time_ms),
          is_held ? std::to_string(request.token) : "",
          note};
}

// Named locks are on the home cluster, but any cluster may have row locks.
Listing list_locks(const Context& context, const LockFlags& flags) {
  wire::ListLocksRequest request;
  request.prefix = flags.name;
  request.limit = flags.limit;
  const auto reply =
      context.client().list("cannot list locks", calls::list_locks, request, &wire::ListLocksResponse::locks);

  Table table({"LOCK", "STATE", "OWNER", "REQUESTED", "TOKEN", "NOTE"});
  for (const wire::LockInfo& lock : reply->locks) {
    for (const wire::LockRequestInfo& entry : lock.queue) table.row(lock_row(lock.name, entry));
    if (lock.omitted != 0) table.row({lock.name, "", fmt::format("and {} more", lock.omitted), "", "", ""});
  }

  Table rows({"RESOURCE", "ROWS", "COUNT", "HELD BY", "NAME", "APPLICATION", "STATE", "STARTED"});
  for (const wire::RowLockInfo& lock : reply->row_locks) {
    rows.row({lock.resource, lock.row_summary, std::to_string(lock.locked_rows), lock.xid, lock.name,
              lock.application, lock.state, ago(lock.start_time_ms)});
  }

  const bool is_full = std::ssize(reply->locks) == flags.limit || std::ssize(reply->row_locks) == flags.limit;
  return {reply.json,
          {table, rows},
          "No locks found.\n",
          is_full ? "The list may be truncated. Use a prefix or raise --limit.\n" : ""};
}

Exit revoke_lock(const Context& context, const LockFlags& flags) {
  auto request = context.admin_request<wire::RevokeLockRequest>("revoke a lock");
  request.name = flags.name;
  request.token = flags.token;

  const Client home = route_to_home(context).client();
  const auto reply = home.call("cannot revoke lock " + flags.name, calls::revoke_lock, request);
  context.print(reply.json,
                "Lock revoked. It becomes available when the holder releases it or its lease expires.\n");
  return Exit::ok;
}

// Returns the members' client addresses. Waits for a leader, because a node that has just started may not
// know them yet.
std::vector<std::string> client_addresses(const Context& context, const std::string& error_prefix) {
  constexpr int max_attempts = 200;
  for (int attempt = 0; attempt < max_attempts; ++attempt) {
    std::vector<std::string> addresses;
    const wire::ClusterInfo cluster = context.client().call(error_prefix, calls::show_cluster).body;
    for (const wire::MemberInfo& member : cluster.members) {
      if (!member.client.empty()) addresses.push_back(member.client);
    }
    if (!addresses.empty() && !cluster.leader.empty()) return addresses;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  throw CommandFailed(
      {error_prefix, "", "the cluster has no leader", "See `vow cluster status`.", codes::api_not_ready});
}

// Returns the options of an SDK client for the home cluster, with the credentials of the command line.
client_options lock_client_options(const Context& context, const LockFlags& flags,
                                   const std::string& error_prefix) {
  const std::chrono::milliseconds lease_ttl = parse_duration_flag("--lease", flags.lease);
  const Context home = route_to_home(context);

  client_options options = home.sdk_options();
  options.endpoints = client_addresses(home, error_prefix);
  options.lease_ttl = lease_ttl;
  return options;
}

Exit run_with_lock(const Context& context, const LockFlags& flags) {
  if (context.command.empty()) {
    throw CommandFailed({"missing command", "vow lock run", "", "Usage: vow lock run NAME -- COMMAND",
                         codes::invalid_arguments});
  }

  const std::string error_prefix = "cannot acquire lock " + flags.name;
  lock_options acquire_options{.wait = flags.wait.empty() ? std::chrono::milliseconds::max()
                                                          : parse_duration_flag("--wait", flags.wait),
                               .shared = flags.shared,
                               .owner = context.command.front().substr(0, 128),
                               .note = flags.note};
  const client_options options = lock_client_options(context, flags, error_prefix);

  try {
    client sdk_client(options);
    const lock held = sdk_client.lock(flags.name, acquire_options);
    // Give the command half of the safety margin to terminate. Another client can acquire the lock a tenth of
    // the lease TTL after it is lost here, and the command must be dead by then.
    const auto grace = options.lease_ttl / 20;
    const std::optional<int> status = run_while_held(held, context.command, context.environment, grace);
    if (status) return static_cast<Exit>(*status);
  } catch (const error& failure) {
    const bool is_busy = dynamic_cast<const lock_timeout*>(&failure) != nullptr;
    throw CommandFailed(
        {error_prefix, "", sanitize(failure.info().message), failure.remedy(), failure.code()},
        is_busy ? exit_lock_busy : Exit::error);
  }

  throw CommandFailed(
      {fmt::format("lock {} was lost and {} was terminated", flags.name, context.command.front()), "",
       "the lease was not renewed in time, or an operator revoked the lock",
       "Check how far the command got before running it again.", codes::lock_lost},
      exit_lock_lost);
}

}  // namespace

void add_locks(CLI::App& app, Context& context) {
  CLI::App* group = add_group(app, "lock", "Manage named locks");
  const auto flags = std::make_shared<LockFlags>();
  const auto add_command = subcommand_adder(*group, context, flags);

  CLI::App* list_command = add_command("list", "List named locks and global row locks with their holders",
                                       "vow lock list account/", list_locks);
  list_command->add_option("prefix", flags->name, "Filter by the prefix of a name, a resource or a table")
      ->option_text("PREFIX");
  list_command->add_option("--limit", flags->limit, "Maximum number of locks (default: 100)");

  CLI::App* run = add_command("run", "Run a command while holding a lock; terminate it if the lock is lost",
                              "vow lock run backup --wait 0s -- ./backup.sh", run_with_lock);
  run->add_option("name", flags->name,
                  "Lock name. Sets VOW_LOCK and VOW_LOCK_TOKEN for the command and exits with its status, "
                  "or with 75 if the lock is busy, 76 if it is lost")
      ->required()
      ->option_text("NAME -- COMMAND...");
  run->add_option("--wait", flags->wait, "Maximum time to wait for the lock (default: unlimited)");
  run->add_flag("--shared", flags->shared, "Acquire the lock in shared mode");
  run->add_option("--lease", flags->lease,
                  "Lease TTL; the lock is lost if the cluster is unreachable for this long (default: 10s)");
  run->add_option("--note", flags->note, "Description shown by `vow lock list`");

  CLI::App* revoke_command = add_command("revoke", "Revoke a lock from its holder",
                                         "vow lock revoke backup --reason 'holder hangs'", revoke_lock);
  revoke_command->add_option("name", flags->name, "Lock name")->required()->option_text("NAME");
  revoke_command->add_option("--token", flags->token,
                             "Revoke only if the lock is still held with this fencing token");
  as_admin_action(revoke_command, context);
}

}  // namespace vow::cli
