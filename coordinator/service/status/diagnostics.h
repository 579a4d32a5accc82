// Detects problems that need an operator and suggests a remedy for each. docs/operate/console.md lists them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/service/status/status_service.h"

namespace vow::services {

// The leader's observations over the last few seconds.
struct Trends {
  static constexpr std::uint64_t lag_ms = 2'000;
  static constexpr std::uint64_t window_ms = 10'000;
  Index past_commit_index;  // commit index `lag_ms` ago
  Index past_last_index;    // last index of the log at that time
  std::vector<wire::HotRow> hot_rows;
  std::vector<wire::Sample> samples;
};

inline constexpr std::size_t max_findings = 20;
// Allows time for participants to find a new leader, and for a retry after a transient failure.
inline constexpr std::int64_t stuck_after_ms = 2'000;

// The active relay of a resource holds the lock of this name, followed by that of the resource.
inline constexpr std::string_view relay_lock_prefix = "relay/";

using Findings = std::vector<wire::Finding>;
enum class Severity : std::uint8_t { warning, critical };

wire::Finding& add_finding(Findings& findings, std::string kind, Severity severity, std::string message,
                           std::string remedy);
// Returns the remedy for an error that a participant has reported about its database.
[[nodiscard]] std::string database_remedy(std::string_view error);
// Returns the remedy for a branch that fails to commit or roll back with this error.
[[nodiscard]] std::string phase_two_remedy(std::string_view error);
// Returns the sentence that follows the remedy of a finding whose scan is overdue.
[[nodiscard]] std::string describe_stale_report(std::uint64_t silence_ms);
// Returns "1 saga" or "2 sagas".
[[nodiscard]] std::string pluralize(std::int64_t count, std::string_view singular, std::string_view plural);

// Appends the findings about saga steps and functions (saga_findings.cc). Sleeping and waiting sagas cause
// none.
void diagnose_sagas(const Leader& leader, Findings& findings);
// Appends the findings about the branches and errors that participants have reported (recovery_findings.cc).
void diagnose_recovery(const Leader& leader, std::vector<wire::Finding>& findings);
// Adds the stuck branches that participants have reported for the transaction, and their errors, to its view.
void add_reported_branches(const Leader& leader, const txn::Xid& xid, TransactionInfo& info);
// Appends the findings about undelivered messages (outbox_findings.cc).
void diagnose_outboxes(const Leader& leader, Findings& findings);
// Returns up to `limit` outboxes, first those with problems.
[[nodiscard]] std::vector<wire::OutboxInfo> list_outboxes(const Leader& leader, std::size_t limit);

// Appends the findings about registered transactions (registered_findings.cc). Requires the leader.
void diagnose_registered(const StatusService& status, Findings& findings);
// Returns the kind of the problem's finding, which is also its name in metrics and in the error catalog.
[[nodiscard]] std::string finding_kind(BranchProblem::Kind kind);

// Returns the findings, critical ones first. The list may be incomplete if it has more than `max_findings`
// entries.
[[nodiscard]] std::vector<wire::Finding> diagnose(const StatusService& status, const Trends& trends);

}  // namespace vow::services
