// Findings about the outboxes that participants report with `reconcile`. The scans come from the publishing
// services, so they also show that no relay runs.
#include <optional>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/base/units.h"
#include "common/types/outbox_error.h"
#include "coordinator/service/status/diagnostics.h"

namespace vow::services {
namespace {

using ResourceReports = std::vector<std::pair<const std::string*, const ScanReport*>>;

// Returns up to `limit` reports that have an outbox, the most urgent first. Only the home cluster knows the
// relays' locks, and it receives the same scans as the others, so no other cluster reports an outbox.
ResourceReports find_outbox_reports(const Leader& leader, std::size_t limit) {
  const machine::Machine& state = leader.context().machine;
  if (state.decisions().cluster_id() != state.home_cluster_id()) return {};

  return leader.scan_reports().worst(limit, /*outboxes_only=*/true);
}

// A report outlives the processes that sent it, so the outbox may have changed since.
bool is_stale_outbox(const ScanReport& report, std::uint64_t now_ms) {
  return now_ms - report.outbox->seen_at_ms > 3 * report.interval_ms;
}

// Returns the lease of the resource's active relay, or null.
const locks::Lease* find_relay_lease(const Leader& leader, const std::string& resource) {
  const locks::LockTable& table = leader.context().machine.locks();
  const locks::Entry* const holder = table.first_holder(std::string(relay_lock_prefix) + resource);
  return holder != nullptr ? table.find(holder->request.lease_id) : nullptr;
}

std::string describe_outbox_lag(const std::string& resource, const wire::OutboxReport& outbox) {
  return fmt::format("The oldest message in {} has waited for {}", resource,
                     humanize_duration(static_cast<std::uint64_t>(outbox.oldest_ms)));
}

// Returns the transaction for which the relay blocks a key, if its error names one.
std::optional<txn::Xid> parse_awaited_xid(std::string_view error) {
  if (!error.starts_with(outbox_error::awaits_branches)) return std::nullopt;

  error.remove_prefix(outbox_error::awaits_branches.size());
  return txn::parse_xid(error.substr(0, error.find_first_of(" ,.:;")));
}

bool is_sink_outage(std::string_view error) {
  return error.substr(0, error.find(':')).ends_with(outbox_error::sink_outage);
}

// Returns the ID for a command that an operator may paste into a shell. Plain SQL can insert any ID.
std::string_view safe_message_id(std::string_view id) {
  const bool is_uuid = id.size() == 36 && id.find_first_not_of("0123456789abcdef-") == id.npos;
  return is_uuid ? id : "ID";
}

void add_relay_missing(const Leader& leader, const std::string& resource, const wire::OutboxReport& outbox,
                       Findings& findings) {
  std::string remedy = fmt::format(
      "Start `vow agent` with [databases.{0}] in its configuration; a C++ service on SQLite creates a "
      "vow::relay instead. If a relay is running, its log shows why it does not hold the lock relay/{0}.",
      resource);
  if (leader.context().machine.restore_info().is_recovering)
    remedy = "No relay receives its lock until `vow recover finish` has ended the recovery.";

  add_finding(findings, "relay_missing", Severity::warning,
              describe_outbox_lag(resource, outbox) + ", and no relay runs.", std::move(remedy));
}

void add_messages_blocked(const std::string& resource, const wire::OutboxReport& outbox, Findings& findings) {
  const std::string_view id = safe_message_id(outbox.blocked_id);
  std::string message = fmt::format(
      "The relay of {} has blocked {}. The first blocked message has the topic {}.", resource,
      pluralize(outbox.blocked, "key or topic", "keys or topics"), vow::quoted(outbox.blocked_topic));
  std::string remedy = fmt::format(
      "Fix the receiver or the relay's routes; the relay retries automatically. "
      "`vow outbox list --db {}=URL` shows the errors. If the message can never be delivered, discard it "
      "with `vow outbox drop {} --db URL --reason TEXT`.",
      resource, id);

  // In these two cases the message is valid, so the remedy must not suggest discarding it.
  if (is_sink_outage(outbox.error)) {
    message = fmt::format("A sink of the relay of {} is unavailable, so all of its topics wait.", resource);
    remedy = "Restore the receiver, or correct its address or credentials; the relay retries automatically.";
  }
  const std::optional<txn::Xid> awaited = parse_awaited_xid(outbox.error);
  if (awaited) {
    remedy = fmt::format(
        "The message is sent when all branches of its transaction have committed. Find the unfinished branch "
        "with `vow tx show {}`, and fix its service or database.",
        to_string(*awaited));
  }

  wire::Finding& finding =
      add_finding(findings, "messages_blocked", Severity::warning, std::move(message), std::move(remedy));
  finding.__set_error(sanitize_utf8(outbox.error));
  if (awaited) finding.__set_xid(to_string(*awaited));
}

void add_messages_delayed(const std::string& resource, const wire::OutboxReport& outbox,
                          const locks::Lease& relay, Findings& findings) {
  add_finding(
      findings, "messages_delayed", Severity::warning,
      fmt::format("{}, although the relay {} runs.", describe_outbox_lag(resource, outbox), relay.process),
      fmt::format("Check the relay's log, and that it uses the same database as the service. If its "
                  "vow_relay_delivered_total rises, it is catching up, or a receiver is too slow. "
                  "`vow outbox list --db {}=URL` shows the backlog.",
                  resource));
}

void diagnose_outbox(const Leader& leader, const std::string& resource, const OutboxScan& scan,
                     Findings& findings) {
  // The errors stay in the table when a relay stops, so a blocked key does not show that one runs.
  const locks::Lease* const relay = find_relay_lease(leader, resource);
  if (relay == nullptr && scan.is_waiting()) add_relay_missing(leader, resource, scan.state, findings);

  if (scan.state.blocked > 0) {
    add_messages_blocked(resource, scan.state, findings);
  } else if (relay != nullptr && scan.is_failing()) {
    add_messages_delayed(resource, scan.state, *relay, findings);
  }
}

}  // namespace

void diagnose_outboxes(const Leader& leader, Findings& findings) {
  const std::uint64_t now_ms = leader.context().monotonic_ms();

  // One report more than the limit lets the caller see that the list is incomplete.
  for (const auto& [resource, report] : find_outbox_reports(leader, max_findings + 1)) {
    Findings found;
    diagnose_outbox(leader, *resource, *report->outbox, found);

    const std::uint64_t silence_ms = now_ms - report->outbox->seen_at_ms;
    for (wire::Finding& finding : found) {
      if (is_stale_outbox(*report, now_ms)) finding.remedy += describe_stale_report(silence_ms);
      finding.__set_resource(*resource);
      findings.push_back(std::move(finding));
    }
  }
}

std::vector<wire::OutboxInfo> list_outboxes(const Leader& leader, std::size_t limit) {
  std::vector<wire::OutboxInfo> outboxes;
  for (const auto& [resource, report] : find_outbox_reports(leader, limit)) {
    // The service may have published after its last scan, so that scan does not show an empty outbox.
    const bool was_empty = report->outbox->state.messages == 0;
    if (was_empty && is_stale_outbox(*report, leader.context().monotonic_ms())) continue;

    wire::OutboxInfo& info = outboxes.emplace_back();
    info.resource = *resource;
    info.messages = report->outbox->state.messages;
    info.oldest_ms = report->outbox->state.oldest_ms;
    info.blocked = report->outbox->state.blocked;
    if (const locks::Lease* const relay = find_relay_lease(leader, *resource))
      info.__set_relay(relay->process);
  }
  return outboxes;
}

}  // namespace vow::services
