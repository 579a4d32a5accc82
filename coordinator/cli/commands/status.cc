// vow status
#include <sstream>

#include <fmt/ostream.h>

#include "common/base/units.h"
#include "coordinator/cli/commands/commands.h"
#include "coordinator/cli/commands/flags.h"
#include "coordinator/cli/format/table.h"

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

Listing show_findings(const Context& context) {
  const auto status = context.client().call_leader("cannot show the status", calls::show_status);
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
  for (const wire::OutboxInfo& outbox : status->outboxes) print_outbox_summary(out, outbox);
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
