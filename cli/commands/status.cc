// vow status
#include <algorithm>
#include <sstream>

#include <fmt/ostream.h>
#include <fmt/ranges.h>

#include "cli/commands/commands.h"
#include "cli/commands/flags.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "common/base/units.h"

namespace vow::cli {
namespace {

void print_finding(std::ostream& out, const wire::Finding& finding) {
  const auto line = [&](const char* prefix, const std::string& text) {
    if (!text.empty()) fmt::print(out, "{}{}\n", prefix, sanitize(text));
  };
  line(finding.critical ? "critical  " : "warning   ", finding.message);
  line("          Last error: ", finding.error);
  line("          ", finding.remedy);
  line("          vow tx show ", finding.xid);
  line("          vow saga show ", finding.saga);
  out << "\n";
}

void print_outbox_summary(std::ostream& out, const wire::OutboxInfo& outbox) {
  fmt::print(out, "Outbox of {}: {} undelivered", sanitize(outbox.resource), outbox.messages);
  if (outbox.messages > 0)
    fmt::print(out, ", lag {}", humanize_duration(static_cast<std::uint64_t>(outbox.oldest_ms)));
  if (outbox.blocked > 0) fmt::print(out, ", {} blocked", outbox.blocked);
  fmt::print(out, ". Relay: {}.\n", outbox.relay.empty() ? std::string("none") : sanitize(outbox.relay));
}

// Adds the failed readiness checks of the followers. The leader sees that they lag, but not why.
void add_follower_findings(const Client& client, const std::string& error_prefix,
                           Reply<wire::Status>& status) {
  const auto cluster = client.call_leader(error_prefix, calls::show_cluster);
  for (const wire::MemberInfo& member : cluster->members) {
    if (member.node == status->node || !member.active) continue;
    try {
      const auto own =
          client.call_nodes({}, error_prefix, calls::show_status, wire::StatusRequest(), member.node);
      for (const wire::Finding& finding : own->findings) {
        if (finding.kind == "node_not_ready") status.body.findings.push_back(finding);
      }
    } catch (const CommandFailed&) {
      continue;  // The leader's finding already names the member.
    }
  }
  status.json = parse_json(api::to_json(status.body));
}

bool reports_lag(const wire::Finding& finding) {
  return finding.kind == "replication_stalled" || finding.kind == "node_lagging";
}

Listing show_findings(const Context& context) {
  const std::string error_prefix = "cannot show the status";
  const Client client = context.client();
  auto status = client.call_leader(error_prefix, calls::show_status);
  if (std::ranges::any_of(status->findings, reports_lag)) add_follower_findings(client, error_prefix, status);

  const bool is_healthy = status->findings.empty() && status->is_leader;

  std::ostringstream out;
  for (const wire::Finding& finding : status->findings) print_finding(out, finding);
  if (status->has_more) out << "More findings were omitted.\n";

  if (status->is_leader) {
    fmt::print(out, "{}Unfinished transactions: {}. Running sagas: {}.\n",
               is_healthy ? "No problems found. " : "", status->transactions, status->sagas);
  } else {
    out << "No leader responded; the state of transactions and participants is unknown.\n";
  }
  if (!status->agents.empty())
    fmt::print(out, "Agents: {}.\n", sanitize(fmt::format("{}", fmt::join(status->agents, ", "))));
  for (const wire::OutboxInfo& outbox : status->outboxes) print_outbox_summary(out, outbox);
  if (status->last_backup_ms != 0) fmt::print(out, "Latest backup: {}.\n", ago(status->last_backup_ms));
  if (status->state_quota_bytes > 0) {
    fmt::print(out, "Memory budget: {} MiB. The state uses {} of its {} MiB ({} %).\n",
               status->memory_budget_bytes >> 20, status->state_bytes >> 20, status->state_quota_bytes >> 20,
               status->state_bytes * 100 / status->state_quota_bytes);
  }

  return {.json = status.json, .notes = out.str(), .exit = is_healthy ? Exit::ok : Exit::degraded};
}

}  // namespace

void add_status(CLI::App& app, Context& context) {
  add_subcommand(app, context, "status", "Show current problems and their remedies (exit 2 if there are any)",
                 "vow status --endpoints vow-1:7480",
                 [&context] { return print_listing(context, show_findings); });
}

}  // namespace vow::cli
