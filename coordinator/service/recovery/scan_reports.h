// The leader's summary of the latest recovery scan of each resource, from which findings and metrics are
// derived. Pure.
//
// A report has a bounded size: a count, the oldest branch and a few more names for each cause. Only a complete
// scan, whose pages one process has sent in order, can lower a count or clear an error. Silence, a failed scan
// and a partial scan never do.
//
// A resource is *active* while it may have prepared branches. Its report then never expires, and is the source
// of its replicated record (docs/protocol.md, "Remembered resources").
//
//                 served                 an instance expires, a term starts, or branches are left behind
//    inactive ─────────────▶ active ───────────────────────────────────────────────────▶ needs a scan
//             ◀─────────────        ◀───────────────────────────────────────────────────       │ unserved for 10 s
//                release()            a complete scan lists no branch from before that         ▼
//                                                                                          abandoned
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/types/prepared_name.h"
#include "coordinator/service/quota/ledger.h"
#include "coordinator/service/recovery/database_roles.h"
#include "coordinator/service/recovery/known_database.h"
#include "coordinator/service/recovery/rules.h"
#include "coordinator/state/machine/command.h"

namespace vow::services {

// The branches of a resource that are stuck for the same cause.
struct StuckBranches {
  static constexpr std::size_t max_listed = 16;

  std::size_t count = 0;
  std::vector<txn::PreparedName> listed;  // the first ones in the scan, unless they need an operator
  // The oldest one.
  std::string name;
  std::string error;
  Ruling ruling;
  std::uint64_t seen_at_ms = 0;

  [[nodiscard]] std::uint64_t age_ms(std::uint64_t now_ms) const {
    return ruling.age_ms + (now_ms - seen_at_ms);
  }
};

// The state of an outbox at its latest scan. Its age is not extrapolated, because the relay may have delivered
// the messages since.
struct OutboxScan {
  // A message of this age is reported if no relay runs. That allows for the start or the failover of a relay.
  static constexpr std::int64_t waiting_after_ms = 15'000;
  // A message of this age is reported in any case.
  static constexpr std::int64_t delayed_after_ms = 45'000;

  wire::OutboxReport state;
  std::uint64_t seen_at_ms = 0;

  [[nodiscard]] bool is_waiting() const { return state.oldest_ms >= waiting_after_ms; }
  [[nodiscard]] bool is_failing() const { return state.blocked > 0 || state.oldest_ms >= delayed_after_ms; }
};

// The latest report of something that only some processes can see in a database, such as a reader of its binary log.
struct Sighting {
  std::string names;  // empty if there is none
  std::string process;
  std::uint64_t at_ms = 0;

  [[nodiscard]] bool exists() const { return !names.empty(); }
};

// The moment since which a resource may have prepared branches that no process knows.
struct ScanNeed {
  std::uint64_t at_ms = 0;
  std::uint64_t clock_ms = 0;  // the latest such moment, on the term clock, which xids use
  std::string lost_process{};  // set if the cause is an expired session
};

// The most capable kind of process that serves a resource.
enum class Presence : std::uint8_t { none, agent, service };

struct ScanReport {
  using Groups = std::map<StuckCause, StuckBranches>;

  Groups stuck;
  std::string error;      // of the last failed scan
  std::string process;    // that sent the last request
  std::string principal;  // that is charged for the report
  Charge charge;
  std::uint64_t heard_at_ms = 0;    // time of the last request
  std::uint64_t scanned_at_ms = 0;  // time of the last complete scan, or else of the first request
  std::uint64_t interval_ms = 0;
  bool is_stalled = false;  // the resource is served, but its scans are overdue
  bool is_active = false;
  bool is_abandoned = false;
  std::optional<std::uint64_t> unserved_at_ms;  // absent while the resource is served
  std::optional<ScanNeed> need;                 // only if active
  // The scan in progress.
  struct {
    Groups stuck;
    std::string process;
    std::int64_t next_page = 0;
    bool meets_need = false;  // as far as its pages have arrived
    bool needs_service = false;
  } pending;
  // The latest report of failing writes. Other processes of the resource may be idle, so they cannot clear
  // it.
  struct {
    std::string error;
    std::string process;
    std::uint64_t at_ms = 0;
  } writes;
  KnownDatabase database;
  DatabaseRoles roles;
  // The agent of the latest scan, if nothing shows that its database is the service's.
  std::string unproven_agent;
  // The latest scan was an agent's, and listed barrier rows from before the need.
  bool needs_service = false;
  std::optional<OutboxScan> outbox;
  Sighting working_tables;
  std::string past_working_tables;  // the latest ones, until an operator acknowledges them
  Sighting binlog_readers;
  Sighting outbox_conflict;

  [[nodiscard]] bool is_failing() const { return is_stalled || !error.empty(); }
  // Returns true if the database may have been damaged, and no operator has acknowledged that.
  [[nodiscard]] bool needs_acknowledgement() const {
    const machine::DatabaseRecord& record = database.record();
    return record.has_misplaced_work || record.has_loss() || !past_working_tables.empty();
  }
  [[nodiscard]] bool is_unhealthy() const {
    return is_failing() || is_abandoned || !writes.error.empty() || needs_acknowledgement() ||
           database.rejection() || roles.find_mismatch() || outbox_conflict.exists() ||
           (outbox && outbox->is_failing());
  }
  [[nodiscard]] bool is_remembered() const {
    return is_active || database.record().is_pinned || needs_acknowledgement();
  }
  // Returns the record for a cluster of this version.
  [[nodiscard]] machine::RememberedResource to_record(const std::string& resource,
                                                      std::uint32_t cluster_version) const;
  // Returns true if the resource is active, has been unserved since `time_ms`, and has no known reason to stay
  // active.
  [[nodiscard]] bool is_idle_since(std::uint64_t time_ms) const {
    return is_active && unserved_at_ms && *unserved_at_ms <= time_ms && !need && stuck.empty();
  }
};

// A stuck branch of one transaction. The references are valid until the reports change.
struct ReportedBranch {
  const std::string& resource;
  const ScanReport& report;
  const StuckBranches& group;
  txn::Preparation preparation;
  bool is_oldest = false;  // of its group, whose error is then its own
};

// All times are monotonic.
class ScanReports {
 public:
  // A scan is overdue after three intervals plus this time.
  static constexpr std::uint64_t stall_margin_ms = 60'000;
  // A report of failing writes expires after three intervals plus this time.
  static constexpr std::uint64_t write_error_margin_ms = 15'000;
  // Outlasts a restart of the agent, but ends the finding of an agent that was removed.
  static constexpr std::uint64_t sighting_retention_ms = 600'000;
  // Allows for a restart of the service, and for its reconnect after a leader change.
  static constexpr std::uint64_t abandoned_after_ms = 10'000;
  // The time after the last request for which the report of a resource that is not remembered is kept.
  static constexpr std::uint64_t retention_ms = 600'000;
  static constexpr std::uint64_t stuck_retention_ms = 24 * 3'600'000;

  explicit ScanReports(Ledger& ledger) : ledger_(ledger) {}

  // Records a request, with one ruling for each of its branches. Returns false if it has stuck branches, an
  // error, waiting messages or a tool on its binary log, but there is no capacity for its report.
  [[nodiscard]] bool record(const ReconcileRequest& request, const std::vector<Ruling>& rulings,
                            std::uint64_t now_ms);
  // Returns the report of a resource that a process has just named, or null if there is no capacity for a new one.
  [[nodiscard]] ScanReport* touch(const std::string& resource, const std::string& principal,
                                  std::uint64_t now_ms);

  // Adds the report of a resource that an earlier leader has remembered, regardless of the quota.
  void inherit(const machine::RememberedResource& resource, const ScanNeed& need);
  // Activates a resource that has gained an instance, unless the principal has no capacity for its report.
  void on_served(const std::string& resource, const std::string& principal, Presence presence,
                 std::uint64_t now_ms);
  // Keeps the resource active until it has been scanned. Has no effect on a resource without a report.
  void require_scan(const std::string& resource, const ScanNeed& need);
  // Deactivates a resource, which must have a report.
  void release(const std::string& resource) { reports_.at(resource).is_active = false; }
  // Returns false if the resource has no report.
  bool erase(const std::string& resource);
  // Detects stalled scans and abandoned resources, and drops expired reports.
  void sweep(std::uint64_t now_ms, const std::function<Presence(const std::string& resource)>& presence_of);

  // Returns the resources for which ScanReport::is_idle_since() holds.
  [[nodiscard]] std::vector<std::string> idle_since(std::uint64_t time_ms) const;
  // Returns the commands after which `replicated` has exactly the remembered resources.
  [[nodiscard]] std::vector<machine::Command> changes_to(const machine::RememberedResources& replicated,
                                                         std::uint32_t cluster_version) const;
  // Returns null if the resource has no report.
  [[nodiscard]] const ScanReport* find(const std::string& resource) const;
  [[nodiscard]] ScanReport* find(const std::string& resource);
  // Returns the reported branches of a transaction, except those that need an operator. A branch may appear more
  // than once.
  [[nodiscard]] std::vector<ReportedBranch> find_branches(const txn::Xid& xid) const;
  // Returns up to `limit` resources and their reports: first those with stuck branches, then the unhealthy
  // ones, then those with waiting messages or unknown readers of the binary log. The principals take turns.
  [[nodiscard]] std::vector<std::pair<const std::string*, const ScanReport*>> worst(
      std::size_t limit, bool outboxes_only = false) const;
  // Returns a resource whose problem was recently dropped for lack of capacity, or an empty string.
  [[nodiscard]] const std::string& dropped_resource() const { return dropped_resource_; }

 private:
  // Returns null if the resource has no report, and there is no capacity for one.
  [[nodiscard]] ScanReport* find_or_add(const std::string& resource, const std::string& principal,
                                        bool has_problem, std::uint64_t now_ms);
  ScanReport& add(const std::string& resource, const std::string& principal, std::uint64_t now_ms);

  Ledger& ledger_;
  std::map<std::string, ScanReport> reports_;
  std::string dropped_resource_;
  std::uint64_t dropped_at_ms_ = 0;
};

}  // namespace vow::services
